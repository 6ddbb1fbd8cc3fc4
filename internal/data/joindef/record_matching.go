package joindef

// Row is the join metadata of a record: its side, its event time and its carried watermark (the watermark of its source
// partition when it was read). Times are in Unix milliseconds.
type Row struct {
	Side          Side
	Time, Carried int64
}

// Late reports whether the record r arrived too late to be joined: when it was read, the watermark of its source
// partition had already reached the record's expiry time ([Window.OverAt]).
func (w Window) Late(r Row) bool { return w.OverAt(r.Side, r.Time) <= r.Carried }

// Meet reports whether the records a and b produce a join result. They must come from opposite sides of the join, and
// neither may be late (see [Window.Late]). The result is true if all of the following hold:
//
//   - Their timestamps are within the join window.
//   - a had not expired at b.Carried, the watermark of b's source partition when b was read.
//   - b had not expired at a.Carried.
//
// Arrival order does not matter. The last two conditions hold for records within the window if each is at most the
// grace period behind its own watermark.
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

// HoldMs returns how many milliseconds a join of kind k delays its output watermark, so that downstream operators do
// not drop its results as late.
//
// The delay is at least the grace period. Some results keep the timestamp of a record that waited for a match:
// unmatched records of an outer join, and all results if [Window.KeepTime] is set. In those cases, the longest such
// wait ([Window.ReachMs]) is added.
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
