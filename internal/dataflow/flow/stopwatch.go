package flow

import (
	"cmp"
	"slices"
	"time"
)

// A Stopwatch measures what users' functions take, by operator. A task has one
// only while it is too slow, and it is asked which of them is.
type Stopwatch struct {
	now     func() time.Time
	took    map[int32]time.Duration
	calls   map[int32]int
	records int
}

// NewStopwatch returns a stopwatch that has measured nothing.
func NewStopwatch(now func() time.Time) *Stopwatch {
	return &Stopwatch{now: now, took: map[int32]time.Duration{}, calls: map[int32]int{}}
}

// Time measures until the function that it returns is called.
func (s *Stopwatch) Time(node int32) (end func()) {
	began := s.now()
	return func() {
		s.took[node] += s.now().Sub(began)
		s.calls[node]++
	}
}

// Did notes how many records or results the functions were called for.
func (s *Stopwatch) Did(n int) { s.records += n }

// Records is for how many they were called in all.
func (s *Stopwatch) Records() int { return s.records }

// A Slow is an operator whose functions take long.
type Slow struct {
	Node int32
	Each time.Duration // for each record that they were called for
}

// Slow returns the operators whose functions took at least so long for each record
// that they were called for, the slowest first. Several functions of one operator may
// be called for a record, and one again.
func (s *Stopwatch) Slow(least time.Duration) (slow []Slow) {
	for n, took := range s.took {
		each := took / time.Duration(min(s.calls[n], max(s.records, 1)))
		if each >= least {
			slow = append(slow, Slow{n, each})
		}
	}
	slices.SortFunc(slow, func(a, b Slow) int { return cmp.Or(cmp.Compare(b.Each, a.Each), cmp.Compare(a.Node, b.Node)) })
	return slow
}
