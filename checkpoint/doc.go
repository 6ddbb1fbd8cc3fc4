// Package checkpoint implements the commit protocol, which commits output records, state changelogs and input offsets
// atomically in one Kafka transaction.
//
// A job needs nothing from this package. Its names are exported for the engine, and may change in any version.
//
// A worker commits all of its tasks together, in this order:
//
//  1. The tasks flush their dirty rows as changelog records and table updates.
//  2. Watermark records are written after the data.
//  3. The producer is flushed. Any error aborts the transaction. Without transactions, changelog records are sent
//     only now, after the output is acknowledged.
//  4. The processed offsets are added to the transaction, with the tasks' watermarks as metadata. The group
//     generation fences zombies.
//  5. The transaction is committed.
//  6. The tasks mark their rows as committed. Only then may the rows be written to Pebble.
//
// After a failed commit, the tasks discard their uncommitted state and reopen from the offsets committed in Kafka. If
// the outcome is unknown, they do the same once the transaction has been resolved.
package checkpoint
