// Package operator implements the per-record logic of the DSL operators. Operators are generic, are instantiated once
// per task, and call each other directly. Unless documented otherwise, only the task's goroutine uses them.
//
// # Design decisions
//
// MapAsync preserves order across keys, which keeps downstream results deterministic. Watermarks queue with the records, and paths that
// could overtake them wait. Tests can therefore compare it with TryMap.
//
// A pending MapDurable record holds back only the watermark downstream of it. Holding the task's watermark would let one hanging call
// stop upstream windows. The record is stored with its input's bytes, because a dead letter needs them and the policy may change
// meanwhile.
//
// stream.Every takes a name, because pending updates are durable, and tables derived by Filter, Map or Join have no store name to
// extend.
//
// Newest is a stream operator. Unlike a table option, it works with every kind of table and counts the records that it drops.
//
// A rejected edit goes to a second topic in the same transaction, so that the command that made it can report an exact outcome.
//
// A foreign-key join has a third task for its results. Kafka Streams sends the responses back to the task of the left table, but in
// such a cycle a task would wait for its own watermark.
package operator
