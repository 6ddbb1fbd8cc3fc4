// Package stream builds stream-processing topologies from typed, chainable operators and runs them against Kafka.
//
// Create a [Topology] with [New], read a topic with [Topology.Stream] or [Topology.Table], chain operators, and write
// the result with [Stream.To]. [Topology.Build] validates the topology and returns an [App] to run. [Main] builds and
// runs a topology with settings from flags and the environment.
//
// # Names
//
// An operator that owns a state store or a repartition topic takes a name as its first argument. The name identifies
// the durable data: renaming an operator abandons its state, and adding other operators never affects it.
//
// # User functions
//
// A function owns the values that it receives and may modify them in place. Keys and headers are read-only. See
// docs/reference/values.md for the rules and their cost.
//
// Functions passed to operators are shared by all tasks and must be safe for concurrent use. When a transaction aborts,
// they are called again for the same records, so side effects outside Kafka may be repeated.
//
// # Late and dropped records
//
// Each record carries the watermark that its source partition had when the record was read. This carried watermark
// decides whether the record is late, so the outcome does not depend on the order in which partitions are fetched.
// Records that an operator drops are counted in metrics, by reason.
package stream
