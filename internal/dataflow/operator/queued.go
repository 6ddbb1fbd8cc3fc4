package operator

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/state"
)

// queued sums up rows that come at one end and leave at the other, as windows do
// that slide, in a time that does not grow with the window. What has come is summed
// up in back. When a row is to leave that went in there, all rows so far are summed
// up from the last to the first in front, where each sum is without those before it.
type queued[A any] struct {
	merge func(a, b A) A // may change and return its first argument
	zero  func() A       // nil if there is none
	copy  deepcopy.Func[A]
	weigh func(g *state.Times[A], n int)
}

// A queue is the sums of one key.
type queue[A any] struct {
	front []A // the last is that of the first row
	back  A
	n     int // rows in back
	gone  int // Times.Gone when the queue was used last
}

// few is for how many rows no queue is begun.
const few = 8

// own returns a sum that may be changed.
func (s queued[A]) own(a A) A {
	if s.zero == nil {
		return s.copy.Of(a)
	}
	return s.merge(s.zero(), a)
}

// of is what rows come to. They are all that the window under way of a key holds,
// if there is a g.
func (s queued[A]) of(g *state.Times[A], rows []*state.Row[A]) A {
	if g == nil || g.Memo == nil && len(rows) <= few {
		a := s.own(rows[0].Value)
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
	s.leave(g, q, rows)
	for _, r := range rows[len(q.front)+q.n:] {
		if q.n++; q.n == 1 {
			q.back = s.own(r.Value)
		} else {
			q.back = s.merge(q.back, r.Value)
		}
	}
	switch n := len(q.front); {
	case n == 0:
		return s.own(q.back)
	case q.n == 0:
		return s.own(q.front[n-1])
	default:
		return s.merge(s.own(q.front[n-1]), q.back)
	}
}

// leave lets the rows go that have left since the queue was used last.
func (s queued[A]) leave(g *state.Times[A], q *queue[A], rows []*state.Row[A]) {
	left := g.Gone - q.gone
	if q.gone = g.Gone; left == 0 {
		return
	}
	if n := len(q.front) - left; n >= 0 {
		clear(q.front[n:])
		q.front = q.front[:n]
		return
	}
	stay := max(len(q.front)+q.n-left, 0)
	clear(q.front)
	q.front = q.front[:0]
	for i := stay - 1; i >= 0; i-- {
		a := s.own(rows[i].Value)
		if i < stay-1 {
			a = s.merge(a, q.front[len(q.front)-1])
		}
		q.front = append(q.front, a)
	}
	var none A
	q.back, q.n = none, 0
	s.weigh(g, cap(q.front))
}
