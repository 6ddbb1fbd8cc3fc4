package flow

import (
	"cmp"
	"slices"
	"time"
)

// A Stopwatch measures the time spent in user functions, per operator. It is enabled only while a task is slow, to find
// the cause.
type Stopwatch struct {
	now     func() time.Time
	took    map[int32]time.Duration
	calls   map[int32]int
	records int
}

// NewStopwatch returns an empty Stopwatch that reads the time from now.
func NewStopwatch(now func() time.Time) *Stopwatch {
	return &Stopwatch{now: now, took: map[int32]time.Duration{}, calls: map[int32]int{}}
}

// Time starts timing a call at node and returns a function that ends the measurement.
func (s *Stopwatch) Time(node int32) (end func()) {
	began := s.now()
	return func() {
		s.took[node] += s.now().Sub(began)
		s.calls[node]++
	}
}

// AddRecords counts n processed records or results.
func (s *Stopwatch) AddRecords(n int) { s.records += n }

// Records returns the total number of records and results counted.
func (s *Stopwatch) Records() int { return s.records }

// A Slow describes an operator with slow user functions.
type Slow struct {
	Node int32
	Each time.Duration // average time per record
}

// Slow returns the operators whose average time per record is at least threshold, slowest first. One record may cause
// several calls, including retries.
func (s *Stopwatch) Slow(threshold time.Duration) (slow []Slow) {
	for n, took := range s.took {
		each := took / time.Duration(min(s.calls[n], max(s.records, 1)))
		if each >= threshold {
			slow = append(slow, Slow{n, each})
		}
	}
	slices.SortFunc(slow, func(a, b Slow) int { return cmp.Or(cmp.Compare(b.Each, a.Each), cmp.Compare(a.Node, b.Node)) })
	return slow
}
