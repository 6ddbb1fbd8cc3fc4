package operator

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/window"
)

// twoStacks aggregates a sliding window in amortized constant time, with a variant of the two-stacks algorithm. A point in time splits
// the rows of a window. Those before it, the front, are merged from right to left, so that each suffix is at hand when older rows
// leave. The others, the back, are merged from left to right as they enter. The result is the merge of the two.
//
// The usual algorithm moves the split when the front runs empty, so the grouping of merges depends on when the queue was created, that
// is, on evictions and restarts. Merges are not quite associative: floating-point sums round, and a partial sum may overflow although
// the total does not. Here the split depends only on the window's bounds, so a window has the same result, or the same failure,
// with and without a cached queue.
//
// If a merge panics, the queue keeps the partial aggregates that were completed. The next window that needs the failed merge
// repeats at most markRows others, so the windows that contain a bad row do not cost quadratic time.
type twoStacks[A any] struct {
	merge func(a, b A) A // may change and return its first argument
	zero  func() A       // nil if there is none
	copy  deepcopy.Func[A]
	weigh func(g *store.Times[A], n int)
	read  func(*store.Row[A]) (A, error) // returns a row's value, which may have been evicted
}

// A queue holds the partial aggregates of one key for one split. Of the suffix aggregates it keeps only every markRows-th, and those
// after the last of them. The others are recomputed when needed, so that a large window needs little memory.
type queue[A any] struct {
	split int64
	// splitRow is the index of the first row at or after the split, plus Times.Gone. A search for each window would miss the CPU cache.
	splitRow int

	marks []A // aggregates of the last markRows, 2*markRows, ... rows before the split
	front []A // aggregates of the longer suffixes, one more row each

	back      A    // aggregate of the first n rows from the split on
	n         int  // rows in back
	backMarks []A  // aggregates of the first markRows, 2*markRows, ... of those rows
	stale     bool // back is invalid, and must be recomputed from the last of backMarks

	weight int // as last reported
}

// markRows is the distance between the partial aggregates that a queue keeps.
const markRows = 256

// maxDirectRows is the largest window that is merged from left to right, without a queue.
const maxDirectRows = 8

// splitOf returns the first multiple of half the window's size after its start. The newer half of the window is thus in the back,
// where late records are cheap.
func splitOf(w window.Span) int64 {
	half := max((w.EndMs()-w.StartMs())/2, 1)
	return w.StartMs() + (half - (w.StartMs()%half+half)%half)
}

// writable returns a copy of a that may be modified.
func (s twoStacks[A]) writable(a A) A {
	if s.zero == nil {
		return s.copy.Of(a)
	}
	return s.merge(s.zero(), a)
}

// sum returns the aggregate of the rows of window w. If g is not nil, rows must be the complete contents of g's current window.
func (s twoStacks[A]) sum(g *store.Times[A], rows []*store.Row[A], w window.Span) (a A, err error) {
	if len(rows) <= maxDirectRows {
		return s.extend(a, 0, rows)
	}
	q, older := queueFor(g, rows, splitOf(w))
	if err = s.updateFront(q, rows[:older]); err == nil {
		err = s.updateBack(q, rows[older:])
	}
	if size := cap(q.front) + cap(q.marks) + cap(q.backMarks); size != q.weight && g != nil {
		q.weight = size
		s.weigh(g, size)
	}
	switch n := len(q.front); {
	case err != nil:
		return a, err
	case n == 0:
		return s.writable(q.back), nil
	case q.n == 0:
		return s.writable(q.front[n-1]), nil
	default:
		return s.merge(s.writable(q.front[n-1]), q.back), nil
	}
}

// queueFor returns the queue of g, emptied if the split has moved, or a temporary one if g is nil. older rows precede the split.
func queueFor[A any](g *store.Times[A], rows []*store.Row[A], split int64) (q *queue[A], older int) {
	if g == nil {
		return &queue[A]{split: split}, firstRowAt(rows, split)
	}
	q, ok := g.Memo.(*queue[A])
	if !ok {
		q = &queue[A]{}
		g.Memo = q
	}
	if !ok || q.split != split {
		q.keepSuffixes(0)
		q.split, q.splitRow, q.backMarks, q.stale = split, firstRowAt(rows, split)+g.Gone, truncate(q.backMarks, 0), true
	}
	return q, q.splitRow - g.Gone
}

// invalidate discards the partial aggregates that include the time ms, after a late record has changed or inserted a row there. Late
// records usually belong near the end of the window, so little has to be merged again.
func (s twoStacks[A]) invalidate(g *store.Times[A], ms int64) {
	q, ok := g.Memo.(*queue[A])
	if !ok {
		return
	}
	older := firstRowAt(g.Rows, q.split)
	if ms < q.split {
		q.splitRow = older + g.Gone
		q.keepSuffixes(older - firstRowAt(g.Rows, ms+1))
	} else if i := firstRowAt(g.Rows, ms) - older; i < q.n {
		q.backMarks, q.stale = truncate(q.backMarks, min(i/markRows, len(q.backMarks))), true
	}
}

// keepSuffixes discards the suffix aggregates of more than n rows.
func (q *queue[A]) keepSuffixes(n int) {
	if marks := max(n-1, 0) / markRows; marks < len(q.marks) {
		q.marks, q.front = truncate(q.marks, marks), truncate(q.front, 0)
	}
	q.front = truncate(q.front, min(len(q.front), n-len(q.marks)*markRows))
}

// updateFront makes the last element of q.front the aggregate of rows, which precede the split.
func (s twoStacks[A]) updateFront(q *queue[A], rows []*store.Row[A]) error {
	q.keepSuffixes(len(rows))
	for i := len(rows) - len(q.marks)*markRows - len(q.front) - 1; i >= 0; i-- {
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

// updateBack makes q.back the aggregate of rows, which start at the split. Merges change q.back in place, so it counts as stale until
// they have returned.
func (s twoStacks[A]) updateBack(q *queue[A], rows []*store.Row[A]) (err error) {
	if q.stale {
		var none A
		if q.back, q.n = none, len(q.backMarks)*markRows; q.n > 0 {
			q.back = s.writable(q.backMarks[len(q.backMarks)-1])
		}
	}
	q.stale = true
	for rest := rows[q.n:]; len(rest) > 0; {
		n := min(len(rest), markRows-q.n%markRows)
		if q.back, err = s.extend(q.back, q.n, rest[:n]); err != nil {
			return err
		}
		if q.n, rest = q.n+n, rest[n:]; q.n%markRows == 0 {
			q.backMarks = append(q.backMarks, s.writable(q.back))
		}
	}
	q.stale = false
	return nil
}

// extend merges rows into a, the aggregate of n earlier rows.
func (s twoStacks[A]) extend(a A, n int, rows []*store.Row[A]) (A, error) {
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

func truncate[A any](list []A, n int) []A {
	clear(list[n:])
	return list[:n]
}
