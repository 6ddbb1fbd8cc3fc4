package flow

import "time"

// Emitted estimates the time that a commit spends forwarding table updates, each of which may call user functions. It
// excludes the fixed cost of a flush.
type Emitted struct {
	n, timed int
	took     time.Duration // total duration of the sampled updates
}

// After the first few updates only a sample is timed, because reading the clock costs as much as some operators.
const (
	timedFirst = 16
	timedEvery = 16
)

// Begin starts timing an update. Pass its result to End.
func (e *Emitted) Begin() (began time.Time) {
	if e.n++; e.n > timedFirst && e.n%timedEvery != 0 {
		return began
	}
	return time.Now()
}

// End finishes timing an update.
func (e *Emitted) End(began time.Time) {
	if !began.IsZero() {
		e.timed++
		e.took += time.Since(began)
	}
}

// Take returns the estimated duration of all updates since the previous call.
func (e *Emitted) Take() time.Duration {
	took := e.took / time.Duration(max(e.timed, 1)) * time.Duration(e.n)
	*e = Emitted{}
	return took
}
