package flow

import "time"

// Emitted measures what it takes to hand updates on in a commit, where users' functions may be called for each. What flushing
// takes besides that is the same however few rows have changed.
type Emitted struct {
	n, timed int
	took     time.Duration // of those that were timed
}

// Of many updates, one in a while is timed: to ask for the time costs as much as some operators do.
const (
	timedFirst = 16
	timedEvery = 16
)

// Begin is called before an update is handed on, and End with what it returns after that.
func (e *Emitted) Begin() (began time.Time) {
	if e.n++; e.n > timedFirst && e.n%timedEvery != 0 {
		return began
	}
	return time.Now()
}

// End is called when an update was handed on.
func (e *Emitted) End(began time.Time) {
	if !began.IsZero() {
		e.timed++
		e.took += time.Since(began)
	}
}

// Take returns about how long all updates took since it was last called.
func (e *Emitted) Take() time.Duration {
	took := e.took / time.Duration(max(e.timed, 1)) * time.Duration(e.n)
	*e = Emitted{}
	return took
}
