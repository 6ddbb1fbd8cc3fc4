// Package batch is a reference interpreter for whole topologies. It computes what the manual says that a job must write,
// operator by operator, on lists of records. It has no commits or clocks, and shares no code with the engine.
//
// Some results depend on timing, by the exceptions of guarantee P4. The interpreter tracks what is known about each list, and
// returns [ErrUndefined] only if an exception applies to the given input:
//
//   - Order. Records have a defined order only if they share a lane: they came from one partition by one path. An operator
//     that depends on the order of a key's records needs them in one lane.
//   - Lookups. A record sees a defined row if both came straight from their topics, which a task merges by event time with
//     tables first on a tie, or if the table was complete before the stream began.
//   - Table updates. Of several updates of a row only the last is defined, and not its timestamp. So is the last before the row
//     expires.
//   - Carried watermarks. That of a table update is known only within bounds. An operator is evaluated at both, and must
//     give the same result.
//   - Idleness. If a run ends by going idle, each watermark is known within bounds, and a result between them is optional.
//
// In an Ordered job, the first two exceptions apply only after a [Limit]. Every other record has a moment: its place in the work of its
// task. A timeline sorts all that a task reads by order time, and so tells between which records each deadline fires. Such a job is
// undefined only beyond the limits of the guarantee: any other sink that the interpreter cannot compute must equal that of a replay.
//
// Keys are strings and values are int64. The user functions, which the real topology also calls, are in functions.go.
package batch
