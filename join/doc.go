// Package join defines the windows of stream-stream joins: which records match, how long they are buffered, and when unmatched records
// are emitted. It is pure: it stores no records and reads no clock.
//
// The author of a job creates a [Window] with [Within], [Between] or [Forever], and refines it with [Window.Grace] or
// [Window.KeepTime], which takes [Left] or [Right]:
//
//	join.Between(0, time.Hour).Grace(time.Minute)
//
// [Kind], [Row], [Pair] and the methods that compute with timestamps, such as [Window.Meet], are exported for the engine. They stay
// compatible, like the rest of Weir's API.
package join
