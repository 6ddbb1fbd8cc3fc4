package join

// A Row is what is looked at of a record: its side, its event time, and the watermark that it carried, both in ms.
type Row struct {
	Side          Side
	Time, Carried int64
}

// Late reports whether a record comes too late to wait: the watermark that it carries says that its wait is over.
func (w Window) Late(r Row) bool { return w.OverAt(r.Side, r.Time) <= r.Carried }

// Meet reports whether two records of different sides, neither of them late, meet: their times match, and neither's wait
// was over by the watermark that the other carried. Which of the two came first makes no difference, so that schedules of
// the same input agree. Records that are no further behind their watermark than the grace always meet if they match.
func (w Window) Meet(a, b Row) bool {
	if a.Side == Right {
		a, b = b, a
	}
	return w.Matches(a.Time, b.Time) && w.OverAt(Left, a.Time) > b.Carried && w.OverAt(Right, b.Time) > a.Carried
}

// A Kind says which records leave a join alone, having met none by the end of their wait.
type Kind byte

// The kinds of joins.
const (
	Inner     Kind = iota // none
	LeftOuter             // those of the left side
	FullOuter             // those of both sides
)

// Keeps reports whether a record of side s that met none leaves alone.
func (k Kind) Keeps(s Side) bool { return k == FullOuter || k == LeftOuter && s == Left }

// String names the kind: inner, left or outer.
func (k Kind) String() string { return [...]string{"inner", "left", "outer"}[k] }

// HoldMs returns how far the output of a join of kind k is behind its input, in ms: the grace, and the longest wait of a
// side whose records may leave alone, at their own time. A result of records no further behind their watermarks than the
// grace is then never late downstream. The wait of the side given to [Window.KeepTime] counts too.
func (w Window) HoldMs(k Kind) int64 {
	reach := int64(0)
	for s := Left; s <= Right; s++ {
		if k.Keeps(s) || w.keepsTime && s == w.timeSide {
			reach = max(reach, w.ReachMs(s))
		}
	}
	return reach + w.grace
}

// Pair returns the time of what a join makes of two records, the later of theirs, and the watermark that it carries: the
// higher of theirs, held back by hold.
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

// Alone returns the watermark that a record carries which leaves alone: the last at which it still waited, held back by
// hold. Its time stays what it was.
func (w Window) Alone(s Side, time, hold int64) (carried int64) {
	return heldBack(w.OverAt(s, time)-1, hold)
}

// heldBack is a watermark less hold. Before all time there is no further back.
func heldBack(watermark, hold int64) int64 { return add(watermark, -hold) }
