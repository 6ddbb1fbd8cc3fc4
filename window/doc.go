// Package window defines event-time windows: fixed (tumbling, hopping and calendar), session, cumulative and sliding.
//
// A job defines windows with [Tumbling], [Hopping], [Calendar], [Gap], [Cumulative] or [Sliding], and refines them with
// Grace or [Fixed.Offset]. A definition such as Tumbling(time.Minute).Grace(5*time.Second) is an immutable value. Each result has the
// [Span] of its window, and a [Key] combines that with the key of the records.
//
// # Semantics
//
// A fixed window is the half-open interval [start, end), aligned to the epoch plus its offset. It closes when the
// watermark reaches end + grace. A record is late for a window that is closed at its carried watermark, the watermark
// of its source partition when it was read.
//
// A session is the closed interval [first, last] of its record timestamps. A record joins it if it is at most one gap
// from either end. It closes when the watermark passes last + gap + grace, so it stays open as long as a record could
// still join.
//
// Cumulative windows are the intervals [start, start + n*step) within a fixed window, and close like fixed windows.
//
// A sliding window is the closed interval [last - size, last]. There is one for each distinct set of a key's records
// that such an interval can contain. It closes when the watermark passes last + grace.
package window
