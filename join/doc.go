// Package join defines the windows of stream-stream joins: which records match, how long they are buffered, and when
// unmatched records are emitted. It is pure: it stores no records and reads no clock.
package join
