// Package join defines the windows of stream-stream joins: which records match, and how long they wait for a match.
//
// A job creates a [Window] with [Within], [Between] or [Forever], and refines it with [Window.Grace] or
// [Window.KeepTime], which takes [Left] or [Right]:
//
//	join.Between(0, time.Hour).Grace(time.Minute)
package join
