package state

import (
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// Slices is a store for windows that overlap, of aggregates that can be merged.
// A record goes into one row, that of its slice: the stretch from one window's
// start to the next. A window is put together from its slices when it closes.
//
// Late records make it less simple: a record may have missed some of its windows
// that are open here still, since another partition is behind. It must not show
// up in those. Rows therefore stand under slice + missed, in ms, where missed is
// how many of the slice's windows, the earliest ones, they have no part in.
type Slices[V any] struct {
	Window[V]
	zero  func() V
	merge func(a, b V) V

	from int64     // while closing: the start of the first window that is not closed
	sums []*Row[V] // of the window that is being closed, in the order of their keys
	keys int       // how many the last one had

	due   int64 // Deadline, as long as no slice comes or goes
	known bool  // it is
}

// BySlices ends Descriptor.Window of a Slices store.
const BySlices = ", by slices"

// Sliceable reports whether windows can be kept by slices: they must overlap, by
// so little that the slices can be told apart.
func Sliceable(w window.Fixed) bool {
	n, advance := w.Overlap()
	return n > 1 && n <= advance
}

// OpenSlices opens the store on a partition whose rows are restored, and drops
// what was closed by then. merge may change and return its first argument, which
// comes from zero or from merge; it must leave the second alone.
func OpenSlices[V any](
	p *Partition, log Changelog, value serde.Serde[V], w window.Fixed, zero func() V, merge func(a, b V) V, at Progress,
) (*Slices[V], error) {
	s := &Slices[V]{zero: zero, merge: merge, from: math.MinInt64}
	s.sliced = true
	return s, s.init(p, log, value, w, at)
}

// Add returns the row of a key for a record at ms that missed so many of the
// windows that hold it, as Upsert does. Not all of them may be closed.
func (s *Slices[V]) Add(ms, missed int64, key []byte) (*Row[V], bool, error) {
	pane := s.fixed.Last(ms)
	if pane <= math.MaxInt64-missed { // else it is beyond the end of time
		pane += missed
	}
	slices := len(s.starts)
	r, existed, err := s.Upsert(pane, key)
	s.known = s.known && len(s.starts) == slices
	return r, existed, err
}

// first is the start of the first window that a pane has a part in.
func (s *Slices[V]) first(pane int64) int64 {
	last := s.fixed.Last(pane)
	start := s.fixed.First(last)
	for range pane - last {
		start = s.fixed.Next(start)
	}
	return start
}

// next is the first open window, from a start on, with anything in it.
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

// Deadline is the watermark at which the next window closes; MaxInt64 if none
// is open.
func (s *Slices[V]) Deadline() int64 {
	if !s.known {
		s.due, s.known = math.MaxInt64, true
		if w, ok := s.next(s.from); ok {
			s.due = s.fixed.ClosesAt(w)
		}
	}
	return s.due
}

// Close is Window.Close. The rows that it shows are made for the call; their
// Start is the window's.
func (s *Slices[V]) Close(watermark int64, limit int, visit func(*Row[V]) error) (bool, error) {
	defer func() { s.known = false }()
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

// closeWindow shows up to limit rows of a window, from where the last call
// stopped, and drops the slices that it was the last to need if that was all.
func (s *Slices[V]) closeWindow(w int64, limit int, visit func(*Row[V]) error) (n int, err error) {
	s.closing = true
	if s.sums == nil {
		if s.sums, err = s.sum(w); err != nil {
			return 0, err
		}
	}
	i, found := slices.BinarySearchFunc(s.sums, s.after, func(r *Row[V], k string) int { return strings.Compare(r.key, k) })
	if found {
		i++
	}
	for _, r := range s.sums[i:] {
		if n == limit {
			return n, nil
		}
		n++
		s.after = r.key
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

// sum puts the rows of a window together.
func (s *Slices[V]) sum(w int64) (sums []*Row[V], err error) {
	panes, cold := s.partsOf(w)
	if cold {
		sums, err = s.sumCold(w, panes)
	} else {
		sums = s.sumSorted(w, panes)
	}
	s.keys = len(sums)
	return sums, err
}

// partsOf returns the panes that have a part in a window, in their order, and whether Pebble may hold rows of them that the
// cache does not.
func (s *Slices[V]) partsOf(w int64) (panes []*pane[V], cold bool) {
	end := s.fixed.EndOf(w)
	for _, start := range s.starts {
		if last := s.fixed.Last(start); last >= w && last < end && s.first(start) <= w {
			panes = append(panes, s.panes[start])
			cold = cold || s.panes[start].cold
		}
	}
	return panes, cold
}

// fold adds a part to the sum of its key.
func (s *Slices[V]) fold(r, part *Row[V]) {
	r.Value = s.merge(r.Value, part.Value)
	if part.Time >= r.Time {
		r.Time, r.Headers = part.Time, part.Headers
	}
}

// sumCold is sum where rows have to be read. They are not kept, since memory is short, and so come in no order.
func (s *Slices[V]) sumCold(w int64, panes []*pane[V]) ([]*Row[V], error) {
	sums := make([]*Row[V], 0, s.keys)
	rows := make(map[string]*Row[V], s.keys)
	made := sumsOf[V]{prefix: sortable(w), start: w}
	add := func(part *Row[V]) {
		r := rows[s.Key(part)]
		if r == nil {
			r = made.add(s.zero(), s.Key(part))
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
	slices.SortFunc(sums, byKey[V])
	return sums, nil
}

// sumSorted is sum of panes whose rows are all at hand. Each is sorted once, for all windows that it has a part in: what comes
// late for the first of them has a pane of its own.
func (s *Slices[V]) sumSorted(w int64, panes []*pane[V]) []*Row[V] {
	sums := make([]*Row[V], 0, s.keys)
	made := sumsOf[V]{prefix: sortable(w), start: w}
	var heads heads[V]
	for i, p := range panes {
		if rows := s.inOrder(p); len(rows) > 0 {
			heads = append(heads, head[V]{s.Key(rows[0]), i, rows})
		}
	}
	heads.init()
	for len(heads) > 0 {
		h := &heads[0]
		if n := len(sums); n == 0 || s.Key(sums[n-1]) != h.key {
			sums = append(sums, made.add(s.zero(), h.key))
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

// inOrder returns the rows of a pane in the order of their keys.
func (s *Slices[V]) inOrder(p *pane[V]) []*Row[V] {
	if len(p.order) != len(p.rows) { // rows only come
		p.order = inKeyOrder(p.rows)
	}
	return p.order
}

// eachOf calls f with every row of a pane, in no order.
func (s *Slices[V]) eachOf(p *pane[V], f func(*Row[V])) error {
	for _, r := range p.rows {
		f(r)
	}
	if !p.cold {
		return nil
	}
	return s.part.scan(rowKind, sortable(p.start), after(p.start), func(k, v []byte) (bool, error) {
		if p.rows[string(k)] != nil {
			return true, nil
		}
		r, err := s.load(string(k), v)
		if err == nil {
			f(r)
		}
		return true, err
	})
}

// All calls f with every row of every open window, in the order of window and
// key, until it returns false. It sees the changes of the open transaction.
func (s *Slices[V]) All(f func(key string, r *Row[V]) bool) error {
	for w, ok := s.next(s.from); ok; w, ok = s.next(s.fixed.Next(w)) {
		rows, err := s.sum(w)
		if err != nil {
			return err
		}
		for _, r := range rows {
			if r.key > s.after && !f(s.Key(r), r) {
				return nil
			}
		}
	}
	return nil
}
