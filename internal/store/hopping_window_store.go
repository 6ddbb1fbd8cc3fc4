package store

import (
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/serde"
)

// Slices is the state store for overlapping (hopping) windows with mergeable aggregates. It keeps one partial aggregate
// per key and time slice, where a slice is the interval between two consecutive window starts. A record thus updates
// one row instead of one per window. When a window closes, the partial aggregates that it covers are merged.
//
// A late record may have missed some of its windows. Such records are aggregated in separate rows, so that they count
// only toward the remaining windows. The time in such a row's key is the slice start plus the number of missed windows.
//
// Unlike a sliding window, each window merges all its slices again. The two-stacks algorithm would need a further aggregate per row in
// memory, by key, whereas rows are cached and evicted by slice.
type Slices[V any] struct {
	Window[V]
	zero  func() V
	merge func(a, b V) V

	from         int64     // while closing: the start of the first window that is not closed
	sums         []*Row[V] // merged rows of the window being closed, in key order
	lastKeyCount int       // number of keys in the previous window; an estimate for the next

	due      int64 // cached result of Deadline
	dueValid bool  // false after a slice is added or removed
}

// BySlices is appended to the window description in Descriptor.Window when a store keeps partial aggregates per time
// slice (see [Slices]) instead of one aggregate per window.
const BySlices = ", by slices"

// Sliceable reports whether the windows defined by w can use a [Slices] store, which shares partial aggregates between
// overlapping windows.
//
// The windows must overlap, and their size must be a multiple of their advance. The store's key format also requires
// size <= advance*advance, both in milliseconds: windows that advance by 100 ms can be up to 10 s long.
func Sliceable(w windowdef.Fixed) bool {
	n, advance := w.Overlap()
	return n > 1 && n <= advance
}

// OpenSlices opens a state store that computes the hopping windows w from partial aggregates per time slice. p is the
// store partition, already restored from its changelog. log receives the store's changes, and value serializes its
// values. at records which windows had closed by the last commit; rows that only those windows needed are deleted.
//
// zero creates an empty aggregate, and merge combines two aggregates. merge may modify and return its first argument,
// but must not modify the second.
func OpenSlices[V any](
	p *Partition, log Changelog, value serde.Serde[V], w windowdef.Fixed, zero func() V, merge func(a, b V) V, at Progress,
) (*Slices[V], error) {
	s := &Slices[V]{zero: zero, merge: merge, from: math.MinInt64}
	s.wb.sliced = true
	return s, s.init(p, log, value, w, at)
}

// Add returns the row into which a record should be aggregated, creating it if necessary, and reports whether it
// already existed. key is the record's encoded key, and ms is its timestamp in Unix milliseconds. missed is the number
// of windows for which the record is too late; at least one of its windows must still be open. The caller must set the
// row's value and pass the row to Touch, so that it is saved.
func (s *Slices[V]) Add(ms, missed int64, key []byte) (*Row[V], bool, error) {
	pane := s.fixed.Last(ms)
	if pane <= math.MaxInt64-missed { // avoid overflow
		pane += missed
	}
	slices := len(s.starts)
	r, existed, err := s.Upsert(pane, key)
	s.dueValid = s.dueValid && len(s.starts) == slices
	return r, existed, err
}

// first returns the start of the first window that includes a pane.
func (s *Slices[V]) first(pane int64) int64 {
	last := s.fixed.Last(pane)
	start := s.fixed.First(last)
	for range pane - last {
		start = s.fixed.Next(start)
	}
	return start
}

// next returns the first open, non-empty window that starts at or after from.
func (s *Slices[V]) next(from int64) (start int64, ok bool) {
	for _, pane := range s.starts {
		last := s.fixed.Last(pane)
		if ok && s.fixed.First(last) >= start {
			break
		}
		w := s.first(pane)
		for w <= last && (w < from || s.Closed(w)) {
			w = s.fixed.Next(w)
		}
		if w <= last && (!ok || w < start) {
			start, ok = w, true
		}
	}
	return start, ok
}

// Deadline returns the watermark at which the next window closes, or MaxInt64 if none is open.
func (s *Slices[V]) Deadline() int64 {
	if !s.dueValid {
		s.due, s.dueValid = math.MaxInt64, true
		if w, ok := s.next(s.from); ok {
			s.due = s.fixed.ClosesAt(w)
		}
	}
	return s.due
}

// Close finalizes every window that closes at or before watermark. For each window and key, in that order, it merges
// the partial aggregates into a temporary row, whose Start is the window start, and passes it to visit.
//
// After limit rows, Close stops and returns true. It must then be called again before records are added.
func (s *Slices[V]) Close(watermark int64, limit int, visit func(*Row[V]) error) (bool, error) {
	defer func() { s.dueValid = false }()
	for {
		w, ok := s.next(s.from)
		if !ok || s.fixed.ClosesAt(w) > watermark {
			break
		}
		if limit <= 0 {
			return true, nil
		}
		n, err := s.closeWindow(w, limit, visit)
		if err != nil {
			return false, err
		}
		limit -= n
	}
	s.from = math.MinInt64
	s.closedUpTo(watermark)
	return false, nil
}

// closeWindow visits up to limit rows of a window, resuming after the previous call. When the window is done, it drops
// the slices that no later window needs.
func (s *Slices[V]) closeWindow(w int64, limit int, visit func(*Row[V]) error) (n int, err error) {
	s.wb.closing = true
	if s.sums == nil {
		if s.sums, err = s.sum(w); err != nil {
			return 0, err
		}
	}
	i, found := slices.BinarySearchFunc(s.sums, s.lastClosed, func(r *Row[V], k string) int { return strings.Compare(r.key, k) })
	if found {
		i++
	}
	for _, r := range s.sums[i:] {
		if n == limit {
			return n, nil
		}
		n++
		s.lastClosed = r.key
		if err := visit(r); err != nil {
			return n, err
		}
	}
	s.sums, s.from = nil, s.fixed.Next(w)
	for len(s.starts) > 0 && s.fixed.Last(s.starts[0]) <= w {
		s.dropPane(s.starts[0], s.panes[s.starts[0]])
	}
	return n, nil
}

// maxSortedRowsPerKey chooses between the two ways to sum a window, which merge a key's rows in the same order. A k-way merge costs most
// per row, and a map per key, because its keys must be sorted. With 24 panes, the map takes half the time if every key is in most of
// them, and twice the time if each key is in one.
const maxSortedRowsPerKey = 4

// sum merges the slices of a window into one row per key.
func (s *Slices[V]) sum(w int64) (sums []*Row[V], err error) {
	panes, cold := s.panesOf(w)
	rows := 0
	for _, p := range panes {
		rows += len(p.rows)
	}
	if cold || rows > maxSortedRowsPerKey*s.lastKeyCount {
		sums, err = s.sumHashed(w, panes)
	} else {
		sums = s.sumSorted(w, panes)
	}
	s.lastKeyCount = len(sums)
	return sums, err
}

// panesOf returns the panes of a window in order, and whether any may have uncached rows.
func (s *Slices[V]) panesOf(w int64) (panes []*pane[V], cold bool) {
	end := s.fixed.EndOf(w)
	for _, start := range s.starts {
		if last := s.fixed.Last(start); last >= w && last < end && s.first(start) <= w {
			panes = append(panes, s.panes[start])
			cold = cold || s.panes[start].cold
		}
	}
	return panes, cold
}

// fold merges a slice's row into the window's row.
func (s *Slices[V]) fold(r, part *Row[V]) {
	if !r.status.has(dead) {
		s.mergeInto(r, part)
	}
	if part.Time >= r.Time {
		r.Time, r.Headers = part.Time, part.Headers
	}
}

// sumHashed is sum for many rows per key, or for panes with uncached rows. Memory is short then, so those rows are streamed from
// Pebble without caching. The result is sorted afterwards.
func (s *Slices[V]) sumHashed(w int64, panes []*pane[V]) ([]*Row[V], error) {
	sums := make([]*Row[V], 0, s.lastKeyCount)
	rows := make(map[string]*Row[V], s.lastKeyCount)
	alloc := sumAllocator[V]{prefix: keys.EncodeTime(w), start: w}
	add := func(part *Row[V]) {
		r := rows[s.Key(part)]
		if r == nil {
			r = s.zeroed(alloc.add(s.Key(part)))
			rows[s.Key(r)] = r
			sums = append(sums, r)
		}
		s.fold(r, part)
	}
	for _, p := range panes {
		if err := s.eachOf(p, add); err != nil {
			return nil, err
		}
	}
	sortByKey(baseRows(sums))
	return sums, nil
}

// sumSorted is sum for fully cached panes, as a k-way merge. Each pane is sorted once for all its windows, because
// records that miss its first window go to a separate pane.
func (s *Slices[V]) sumSorted(w int64, panes []*pane[V]) []*Row[V] {
	sums := make([]*Row[V], 0, s.lastKeyCount)
	alloc := sumAllocator[V]{prefix: keys.EncodeTime(w), start: w}
	var heads cursorHeap[V]
	for i, p := range panes {
		if rows := s.inOrder(p); len(rows) > 0 {
			heads = append(heads, paneCursor[V]{s.Key(rows[0]), i, rows})
		}
	}
	heads.init()
	for len(heads) > 0 {
		h := &heads[0]
		if n := len(sums); n == 0 || s.Key(sums[n-1]) != h.key {
			sums = append(sums, s.zeroed(alloc.add(h.key)))
		}
		s.fold(sums[len(sums)-1], h.rows[0])
		if h.rows = h.rows[1:]; len(h.rows) > 0 {
			h.key = s.Key(h.rows[0])
		} else {
			heads[0] = heads[len(heads)-1]
			heads = heads[:len(heads)-1]
		}
		heads.down(0)
	}
	return sums
}

// inOrder returns the rows of a pane sorted by key.
func (s *Slices[V]) inOrder(p *pane[V]) []*Row[V] {
	if len(p.order) != len(p.rows) { // rows are only added, so equal lengths mean no change
		p.order = inKeyOrder(p.list)
	}
	return p.order
}

// eachOf calls f for every row of a pane, in unspecified order.
func (s *Slices[V]) eachOf(p *pane[V], f func(*Row[V])) error {
	for _, r := range p.list {
		f(r)
	}
	if !p.cold {
		return nil
	}
	return s.wb.part.scan(rowKind, keys.EncodeTime(p.start), paneUpperBound(p.start), func(k, v []byte) (bool, error) {
		if p.rows[string(k)] != nil {
			return true, nil
		}
		r, err := typedResult[V](s.wb.load(string(k), v))
		if err == nil {
			f(r)
		}
		return true, err
	})
}

// All calls f for every row of every open window, ordered by window and key, until f returns false. Uncommitted changes
// are visible.
func (s *Slices[V]) All(f func(key string, r *Row[V]) bool) error {
	for w, ok := s.next(s.from); ok; w, ok = s.next(s.fixed.Next(w)) {
		rows, err := s.sum(w)
		if err != nil {
			return err
		}
		for _, r := range rows {
			if r.key > s.lastClosed && !f(s.Key(r), r) {
				return nil
			}
		}
	}
	return nil
}
