package operator

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/state"
)

// twoStacks aggregates a sliding window in amortized constant time, using the two-stacks algorithm. New rows are merged
// into back. When a row in back must be evicted, the remaining rows are rebuilt as suffix aggregates in front.
type twoStacks[A any] struct {
	merge func(a, b A) A // may change and return its first argument
	zero  func() A       // nil if there is none
	copy  deepcopy.Func[A]
	weigh func(g *state.Times[A], n int)
}

// A queue holds the partial aggregates of one key.
type queue[A any] struct {
	front []A // suffix aggregates; the last one starts at the oldest row
	back  A
	n     int // rows in back
	gone  int // Times.Gone when the queue was used last
}

// maxDirectRows is the largest window that is merged directly, without creating a queue.
const maxDirectRows = 8

// writable returns a copy of a that may be modified.
func (s twoStacks[A]) writable(a A) A {
	if s.zero == nil {
		return s.copy.Of(a)
	}
	return s.merge(s.zero(), a)
}

// sum returns the aggregate of rows. If g is not nil, rows must be the complete contents of g's current window.
func (s twoStacks[A]) sum(g *state.Times[A], rows []*state.Row[A]) A {
	if g == nil || g.Memo == nil && len(rows) <= maxDirectRows {
		a := s.writable(rows[0].Value)
		for _, r := range rows[1:] {
			a = s.merge(a, r.Value)
		}
		return a
	}
	q, ok := g.Memo.(*queue[A])
	if !ok {
		q = &queue[A]{gone: g.Gone}
		g.Memo = q
	}
	s.evict(g, q, rows)
	for _, r := range rows[len(q.front)+q.n:] {
		if q.n++; q.n == 1 {
			q.back = s.writable(r.Value)
		} else {
			q.back = s.merge(q.back, r.Value)
		}
	}
	switch n := len(q.front); {
	case n == 0:
		return s.writable(q.back)
	case q.n == 0:
		return s.writable(q.front[n-1])
	default:
		return s.merge(s.writable(q.front[n-1]), q.back)
	}
}

// evict removes the rows that have left the window since the queue was last used.
func (s twoStacks[A]) evict(g *state.Times[A], q *queue[A], rows []*state.Row[A]) {
	evicted := g.Gone - q.gone
	if q.gone = g.Gone; evicted == 0 {
		return
	}
	if n := len(q.front) - evicted; n >= 0 {
		clear(q.front[n:])
		q.front = q.front[:n]
		return
	}
	remaining := max(len(q.front)+q.n-evicted, 0)
	clear(q.front)
	q.front = q.front[:0]
	for i := remaining - 1; i >= 0; i-- {
		a := s.writable(rows[i].Value)
		if i < remaining-1 {
			a = s.merge(a, q.front[len(q.front)-1])
		}
		q.front = append(q.front, a)
	}
	var none A
	q.back, q.n = none, 0
	s.weigh(g, cap(q.front))
}
