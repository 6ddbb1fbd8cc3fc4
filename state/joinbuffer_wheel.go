package state

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
)

// A wheel holds rows by when they are due: in slots of time that are sorted
// only once the first of their rows is asked for. Rows come in nearly by time, so
// that this costs less than a heap of them.
type wheel[V any] struct {
	shift uint // a slot is 1<<shift ms
	slots map[int64]*slot[V]
	order []int64 // numbers of the slots, ascending
	last  *slot[V]
	lastN int64     // its number
	n     int       // rows, dead ones too
	dead  int       // about how many of them have been evicted
	spare []turn[V] // the room of a slot that is over, for a new one
}

// A slot holds the rows that are due in a stretch of time.
type slot[V any] struct {
	rows   []turn[V]
	least  int64 // none of them is due before
	sorted bool
}

// A turn is that of a row in the wheel. What is asked of most rows stands beside
// it: the row itself has left the processor's caches by the time it is due.
type turn[V any] struct {
	due int64 // its Last
	row *Row[V]
	of  *Buffered[V] // the rows that it is one of
}

// newWheel returns a wheel for rows that wait for about so many ms.
func newWheel[V any](wait int64) wheel[V] {
	return wheel[V]{shift: uint(bits.Len64(uint64(wait / 64))), slots: map[int64]*slot[V]{}}
}

func (w *wheel[V]) add(r *Row[V], of *Buffered[V]) {
	n := r.Last >> w.shift
	s := w.last
	if s == nil || w.lastN != n {
		if s = w.slots[n]; s == nil {
			s = &slot[V]{rows: w.spare, least: r.Last}
			w.slots[n], w.spare = s, nil
			i, _ := slices.BinarySearch(w.order, n)
			w.order = slices.Insert(w.order, i, n)
		}
		w.last, w.lastN = s, n
	}
	s.rows, s.sorted, s.least = append(s.rows, turn[V]{r.Last, r, of}), false, min(s.least, r.Last)
	w.n++
}

// first returns the row that is due first, then has the least key, false if there
// is none.
func (w *wheel[V]) first() (first turn[V], some bool) {
	for len(w.order) > 0 {
		s := w.slots[w.order[0]]
		if !s.sorted {
			slices.SortFunc(s.rows, func(a, b turn[V]) int {
				if a.due != b.due {
					return cmp.Compare(a.due, b.due)
				}
				return byKey(a.row, b.row)
			})
			s.sorted = true
		}
		for len(s.rows) > 0 {
			if e := s.rows[0]; !e.row.status.has(dead) {
				return e, true
			}
			w.pop(s)
			w.dead--
		}
		w.drop()
	}
	return first, false
}

// next is when the first row is due, false if there is none.
func (w *wheel[V]) next() (int64, bool) {
	e, some := w.first()
	return e.due, some
}

// least is a time before which no row is due, false if there is none. Nothing is sorted for it.
func (w *wheel[V]) least() (int64, bool) {
	if len(w.order) == 0 {
		return 0, false
	}
	return w.slots[w.order[0]].least, true
}

// take removes the rows that are due by then, dead ones too, calls f with each, in no order, and returns how many there were.
func (w *wheel[V]) take(due int64, f func(turn[V])) int {
	before := w.n
	for len(w.order) > 0 && w.order[0] <= due>>w.shift {
		s := w.slots[w.order[0]]
		left, n := s.rows[:0], len(s.rows)
		s.least = math.MaxInt64
		for _, e := range s.rows {
			if e.due <= due {
				f(e)
				continue
			}
			left, s.least = append(left, e), min(s.least, e.due)
		}
		w.n -= n - len(left)
		clear(s.rows[len(left):])
		if s.rows = left; len(left) > 0 {
			break
		}
		if w.spare = left; cap(left) > 4*n+64 { // there were many rows once
			w.spare = nil
		}
		w.drop()
	}
	return before - w.n
}

// remove removes the row that is first.
func (w *wheel[V]) remove() { w.pop(w.slots[w.order[0]]) }

func (w *wheel[V]) pop(s *slot[V]) {
	s.rows[0] = turn[V]{}
	s.rows = s.rows[1:]
	w.n--
}

// drop drops the first slot, which is empty.
func (w *wheel[V]) drop() {
	n := w.order[0]
	delete(w.slots, n)
	w.order = w.order[1:]
	if w.last != nil && w.lastN == n {
		w.last = nil
	}
}

// bury notes that a row was evicted, and drops such rows when half of all are.
func (w *wheel[V]) bury() {
	if w.dead++; w.dead <= 1024 || w.dead <= w.n/2 {
		return
	}
	w.n, w.dead = 0, 0
	for _, s := range w.slots {
		s.rows = slices.DeleteFunc(s.rows, func(e turn[V]) bool { return e.row.status.has(dead) })
		w.n += len(s.rows)
	}
}
