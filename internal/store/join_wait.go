package store

import "math"

// A Wait defines how long a stream-stream join buffers each record while waiting for matches. A record expires when the
// watermark passes its timestamp + Reach[side] + Grace, where side identifies the join input, 0 or 1. Durations are in
// milliseconds.
type Wait struct {
	Reach [2]int64 // how far the join window extends after a row's timestamp, per side
	Grace int64
	Quiet [2]bool // per side: closing a row emits nothing, so the row need not be visited
}

// due returns the end of a row's join window, excluding the grace period.
func (w Wait) due(side int, ms int64) int64 { return saturatingAdd(ms, w.Reach[side]) }

// OverAt returns the watermark at which a buffered join record expires. side is the join input, 0 or 1, and ms is the
// record's timestamp in Unix milliseconds.
func (w Wait) OverAt(side int, ms int64) int64 { return w.closesAt(w.due(side, ms)) }

// bothOverAt returns the watermark at which the rows of both sides have expired.
func (w Wait) bothOverAt(t rowTimes) int64 { return max(w.OverAt(0, t[0]), w.OverAt(1, t[1])) }

// closesAt returns the watermark that closes a row whose join window ends at ms.
func (w Wait) closesAt(ms int64) int64 { return saturatingAdd(saturatingAdd(ms, w.Grace), 1) }

// openTime returns the earliest timestamp on a side that is still open at the watermark.
func (w Wait) openTime(side int, watermark int64) int64 {
	wait := w.Reach[side] + w.Grace + 1
	if watermark < math.MinInt64+wait {
		return math.MinInt64
	}
	return watermark - wait + 1
}
