package join

// Row is the join metadata of a record: its side, its event time and its carried watermark (the watermark of its source
// partition when it was read). Times are in Unix milliseconds.
type Row struct {
	Side          Side
	Time, Carried int64
}

// Late reports whether r is late: its carried watermark has already reached its expiry time, [Window.OverAt].
func (w Window) Late(r Row) bool { return w.OverAt(r.Side, r.Time) <= r.Carried }

// Meet reports whether two records from opposite sides, neither of them late, are joined: their timestamps match, and
// neither had expired at the other's carried watermark. The result is independent of arrival order. Matching records
// that lag their watermarks by at most the grace period are always joined.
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

// HoldMs returns how far the output watermark of a join of kind k lags its input watermark, in milliseconds. It is the
// grace period plus the largest [Window.ReachMs] of any side whose timestamps are kept in delayed output: outer sides,
// and the side passed to [Window.KeepTime]. This ensures that results of records within the grace period are not late
// downstream.
func (w Window) HoldMs(k Kind) int64 {
	reach := int64(0)
	for s := Left; s <= Right; s++ {
		if k.Keeps(s) || w.keepsTime && s == w.timeSide {
			reach = max(reach, w.ReachMs(s))
		}
	}
	return reach + w.grace
}

// Pair returns the event time and carried watermark of a join result: the later of the two timestamps, and the higher
// of the two watermarks minus hold.
func Pair(a, b Row, hold int64) (time, carried int64) {
	return max(a.Time, b.Time), heldBack(max(a.Carried, b.Carried), hold)
}

// PairTime returns the event time of the pair of two records from different sides: that of the side given to
// [Window.KeepTime], or else the later one.
func (w Window) PairTime(a, b Row) int64 {
	switch {
	case !w.keepsTime:
		return max(a.Time, b.Time)
	case a.Side == w.timeSide:
		return a.Time
	}
	return b.Time
}

// Alone returns the carried watermark for an unmatched record that an outer join emits: the last watermark before the
// record expired, minus hold. The record keeps its timestamp.
func (w Window) Alone(s Side, time, hold int64) (carried int64) {
	return heldBack(w.OverAt(s, time)-1, hold)
}

// heldBack returns watermark - hold, saturating at math.MinInt64.
func heldBack(watermark, hold int64) int64 { return satAdd(watermark, -hold) }
