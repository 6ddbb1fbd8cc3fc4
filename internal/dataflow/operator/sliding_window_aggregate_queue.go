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
	read  func(*state.Row[A]) (A, error) // returns a row's value, which may have been evicted
}

// A queue holds the partial aggregates of one key. Of the suffix aggregates it keeps only every markRows-th, and those
// after the last of them. The others are recomputed when needed, so that a large window needs little memory.
type queue[A any] struct {
	marks []A // aggregates of the last markRows, 2*markRows, ... rows before back
	front []A // the longer suffix aggregates; the last one starts at the oldest row
	older int // rows before back
	back  A
	n     int // rows in back
	gone  int // Times.Gone when the queue was used last

	backMarks []A  // aggregates of the first markRows, 2*markRows, ... rows of back
	hasLate   bool // a late record has changed a row before back
}

// markRows is the distance between the partial aggregates that a queue keeps.
const markRows = 256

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
func (s twoStacks[A]) sum(g *state.Times[A], rows []*state.Row[A]) (a A, err error) {
	if g == nil || g.Memo == nil && len(rows) <= maxDirectRows {
		return s.extend(a, 0, rows)
	}
	q, ok := g.Memo.(*queue[A])
	if !ok {
		q = &queue[A]{gone: g.Gone}
		g.Memo = q
	}
	if err := s.evict(g, q, rows); err != nil {
		return a, err
	}
	for rest := rows[q.older+q.n:]; len(rest) > 0; {
		n := min(len(rest), markRows-q.n%markRows)
		if q.back, err = s.extend(q.back, q.n, rest[:n]); err != nil {
			return a, err
		}
		if q.n, rest = q.n+n, rest[n:]; q.n%markRows == 0 {
			q.backMarks = append(q.backMarks, s.writable(q.back))
			s.weigh(g, q.size())
		}
	}
	switch n := len(q.front); {
	case n == 0:
		return s.writable(q.back), nil
	case q.n == 0:
		return s.writable(q.front[n-1]), nil
	default:
		return s.merge(s.writable(q.front[n-1]), q.back), nil
	}
}

func (q *queue[A]) size() int { return cap(q.front) + cap(q.marks) + cap(q.backMarks) }

// invalidate discards the partial aggregates that include g.Rows[i] or a later row, after a late record has changed or
// inserted that row. Late records usually belong near the end of the window, so little has to be merged again.
func (s twoStacks[A]) invalidate(g *state.Times[A], i int) {
	q, ok := g.Memo.(*queue[A])
	if !ok {
		return
	}
	switch i += g.Gone - q.gone - q.older; {
	case i < 0:
		*q = queue[A]{gone: g.Gone, hasLate: true}
		s.weigh(g, 0)
	case i < q.n:
		var none A
		kept := i / markRows
		if q.backMarks, q.back, q.n = truncate(q.backMarks, kept), none, kept*markRows; kept > 0 {
			q.back = s.writable(q.backMarks[kept-1])
		}
	}
}

// extend merges rows into a, the aggregate of n earlier rows.
func (s twoStacks[A]) extend(a A, n int, rows []*state.Row[A]) (A, error) {
	for i, r := range rows {
		v, err := s.read(r)
		switch {
		case err != nil:
			return a, err
		case n+i == 0:
			a = s.writable(v)
		default:
			a = s.merge(a, v)
		}
	}
	return a, nil
}

// evict removes the rows that have left the window since the queue was last used.
func (s twoStacks[A]) evict(g *state.Times[A], q *queue[A], rows []*state.Row[A]) error {
	evicted := g.Gone - q.gone
	if q.gone = g.Gone; evicted == 0 {
		return nil
	}
	if q.older -= evicted; q.older > len(q.marks)*markRows || q.older == 0 && len(q.marks) == 0 {
		q.front = truncate(q.front, q.older-len(q.marks)*markRows)
		return nil
	}
	if q.older >= 0 {
		q.marks = truncate(q.marks, max(q.older-1, 0)/markRows)
	} else { // the remaining rows of back take the place of the older ones
		var none A
		q.marks, q.older, q.back, q.n = truncate(q.marks, 0), max(q.older+q.n, 0), none, 0
		if q.backMarks = truncate(q.backMarks, 0); q.hasLate { // the newer half stays in back, where it is cheap to change
			q.older /= 2
		}
	}
	err := s.rebuild(q, rows[:q.older])
	s.weigh(g, q.size())
	return err
}

// rebuild computes the suffix aggregates of rows that are longer than the last mark.
func (s twoStacks[A]) rebuild(q *queue[A], rows []*state.Row[A]) error {
	q.front = truncate(q.front, 0)
	for i := len(rows) - len(q.marks)*markRows - 1; i >= 0; i-- {
		if len(q.front) == markRows {
			q.marks = append(q.marks, q.front[markRows-1])
			q.front = truncate(q.front, 0)
		}
		v, err := s.read(rows[i])
		if err != nil {
			return err
		}
		a := s.writable(v)
		if n := len(q.front); n > 0 {
			a = s.merge(a, q.front[n-1])
		} else if n := len(q.marks); n > 0 {
			a = s.merge(a, q.marks[n-1])
		}
		q.front = append(q.front, a)
	}
	return nil
}

func truncate[A any](list []A, n int) []A {
	clear(list[n:])
	return list[:n]
}
