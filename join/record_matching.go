package join

// Row is the join metadata of a record: its side, its event time and its carried watermark (the watermark of its source
// partition when it was read). Times are in Unix milliseconds.
type Row struct {
	Side          Side
	Time, Carried int64
}

// Late reports whether the record r arrived too late to be joined: when it was read, the watermark of its source
// partition had already reached the record's expiry time ([Window.OverAt]).
func (w Window) Late(r Row) bool { return w.OverAt(r.Side, r.Time) <= r.Carried }

// Meet reports whether the records a and b are joined. They must come from opposite sides of the join, and neither may
// be late.
//
// They are joined if their timestamps are within the window and neither had expired at the watermark with which the
// other was read (Row.Carried). The result does not depend on arrival order. Records within the window are always
// joined if both are at most the grace period behind their watermarks.
func (w Window) Meet(a, b Row) bool {
	if a.Side == Right {
		a, b = b, a
	}
	return w.Matches(a.Time, b.Time) && w.OverAt(Left, a.Time) > b.Carried && w.OverAt(Right, b.Time) > a.Carried
}

// Kind is the join type. It determines which unmatched records are emitted when they expire.
type Kind byte

// Join types.
const (
	Inner     Kind = iota // emits no unmatched records
	LeftOuter             // emits unmatched left records
	FullOuter             // emits unmatched records of both sides
)

// Keeps reports whether the join emits unmatched records of side s.
func (k Kind) Keeps(s Side) bool { return k == FullOuter || k == LeftOuter && s == Left }

// String returns "inner", "left" or "outer".
func (k Kind) String() string { return [...]string{"inner", "left", "outer"}[k] }

// HoldMs returns how many milliseconds the output watermark of a join of kind k lags its input watermark. The lag keeps
// downstream operators from treating delayed join results as late.
//
// The lag is the grace period, plus the time that a record can wait for a match ([Window.ReachMs]) if it is then
// emitted with its own timestamp. That applies to the outer sides of a join and to the side passed to
// [Window.KeepTime]; the longest wait counts.
func (w Window) HoldMs(k Kind) int64 {
	reach := int64(0)
	for s := Left; s <= Right; s++ {
		if k.Keeps(s) || w.keepsTime && s == w.timeSide {
			reach = max(reach, w.ReachMs(s))
		}
	}
	return reach + w.grace
}

// Pair returns the event time and watermark for the result of joining the records a and b. The event time is the later
// of their timestamps. The watermark is the higher of their watermarks minus hold, the join's output lag in
// milliseconds ([Window.HoldMs]).
func Pair(a, b Row, hold int64) (time, carried int64) {
	return max(a.Time, b.Time), heldBack(max(a.Carried, b.Carried), hold)
}

// PairTime returns the event time for the result of joining the records a and b. By default it is the later of their
// timestamps. If [Window.KeepTime] selected a side, it is the timestamp of the record from that side.
func (w Window) PairTime(a, b Row) int64 {
	switch {
	case !w.keepsTime:
		return max(a.Time, b.Time)
	case a.Side == w.timeSide:
		return a.Time
	}
	return b.Time
}

// Alone returns the watermark to attach to a record that an outer join emits without a match. s and time are the
// record's side and event time, and hold is the join's output lag in milliseconds ([Window.HoldMs]). The result is the
// last watermark before the record expired, minus hold.
func (w Window) Alone(s Side, time, hold int64) (carried int64) {
	return heldBack(w.OverAt(s, time)-1, hold)
}

// heldBack returns watermark - hold, saturating at math.MinInt64.
func heldBack(watermark, hold int64) int64 { return satAdd(watermark, -hold) }
