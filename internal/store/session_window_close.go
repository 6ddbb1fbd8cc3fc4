package store

import (
	"container/heap"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/store/keys"
)

// ClosedAt reports whether a session whose last record has the given timestamp is already closed in this store.
func (s *Session[V]) ClosedAt(last int64) bool { return s.window.ClosesAt(last) <= s.closedTo }

// isClosed is ClosedAt for an order key. It also accounts for an unfinished Close pass.
func (s *Session[V]) isClosed(order string) bool {
	return order < s.closedBelow || s.lastClosed != "" && order <= s.lastClosed
}

// Deadline returns a lower bound for the watermark at which the next session closes, or MaxInt64 if none is open.
func (s *Session[V]) Deadline() int64 {
	d := int64(math.MaxInt64)
	if len(s.due) > 0 {
		d = s.window.ClosesAt(s.due[0].last)
	}
	if s.cursor.valid {
		d = min(d, s.window.ClosesAt(keys.DecodeTime(s.cursor.from)))
	}
	return d
}

// Progress returns how far the store has got in closing session windows. The result is saved with each commit, so that
// the store can resume from there after a restart.
func (s *Session[V]) Progress() Progress { return Progress{Closed: s.closedTo, After: s.lastClosed} }

// Close removes every session that closes at or before the watermark and passes it to visit, ordered by end, then by
// key. After limit sessions it returns true, and must be called again before any other change to the store.
func (s *Session[V]) Close(watermark int64, limit int, visit func(*Row[V]) error) (bool, error) {
	s.deferred = s.deferred[:0]
	for s.isDue(watermark) {
		if limit <= 0 {
			return true, nil
		}
		if err := s.loadDue(watermark, limit); err != nil {
			return false, err
		}
		n, err := s.closeCached(watermark, limit, visit)
		if err != nil {
			return false, err
		}
		limit -= n
	}
	if watermark == math.MaxInt64 { // end of a bounded run: advance only to where the last session closed
		watermark = s.closedTo
		if s.lastClosed != "" {
			watermark = s.window.ClosesAt(keys.DecodeTime(s.lastClosed))
		}
	}
	s.closedTo, s.lastClosed = max(s.closedTo, watermark), ""
	s.closedBelow = openFrom(s.window, s.closedTo)
	return false, nil
}

func (s *Session[V]) isDue(watermark int64) bool {
	return (len(s.due) > 0 || s.cursor.valid) && s.Deadline() <= watermark
}

// closeCached closes up to limit cached sessions. To preserve order, it stops at the first index entry that has not
// been loaded.
func (s *Session[V]) closeCached(watermark int64, limit int, visit func(*Row[V]) error) (n int, err error) {
	for n < limit && len(s.due) > 0 && s.window.ClosesAt(s.due[0].last) <= watermark {
		top := s.due[0]
		order := orderKey(top.last, top.row.key)
		if s.cursor.valid && order >= s.cursor.from {
			break
		}
		heap.Pop(&s.due)
		if !top.isLive() {
			s.reschedule(top.row)
			continue
		}
		if baseOf(top.row).isMarker() {
			s.closeMarker(top.row, watermark)
			continue
		}
		n++
		for _, m := range s.deferred {
			s.forget(m)
		}
		s.deferred = s.deferred[:0]
		s.lastClosed, s.wb.closing = order, true
		s.forget(top.row)
		s.updateMarker(top.row)
		if err := visit(top.row); err != nil {
			return n, err
		}
	}
	return n, nil
}

// forget removes a closed session from the cache and schedules its deletion from Pebble for after the commit.
func (s *Session[V]) forget(r *Row[V]) {
	s.wb.forget(baseOf(r))
	g := s.keys[r.key[:len(r.key)-8]]
	if r == g.marker {
		g.marker = nil
	} else {
		g.remove(r)
		g.recent = g.recent || len(g.Rows) > largeKeyRows
	}
	s.uncacheIfEmpty(g)
	if r.status.has(written) {
		s.wb.closedKeys = append(s.wb.closedKeys, r.key)
	}
}

// openFrom returns a lower bound for the order keys of sessions that are still open at the watermark.
func openFrom(w windowdef.Session, watermark int64) string {
	wait := w.ClosesAt(0) - 1 // gap and grace
	switch {
	case watermark == math.MaxInt64:
		return "\xff\xff\xff\xff\xff\xff\xff\xff\xff"
	case watermark < math.MinInt64+wait:
		return ""
	}
	return keys.EncodeTime(watermark - wait)
}

// A sessionEntry is a heap entry. last is the end of the session when it was scheduled.
type sessionEntry[V any] struct {
	last int64
	row  *Row[V]
}

// isLive reports whether the session has been neither extended nor removed since it was scheduled.
func (d sessionEntry[V]) isLive() bool {
	return !d.row.Deleted && !d.row.status.has(dead) && d.row.Last == d.last
}

// schedule adds a session to the heap.
func (s *Session[V]) schedule(r *Row[V]) { heap.Push(&s.due, sessionEntry[V]{r.Last, r}) }

// reschedule handles a popped stale entry: an extended session is scheduled again, and a removed one is dropped.
func (s *Session[V]) reschedule(r *Row[V]) {
	if r.Deleted || r.status.has(dead) {
		s.dead--
		return
	}
	s.schedule(r)
}

// noteStale counts a stale heap entry, and purges stale entries once they are the majority.
func (s *Session[V]) noteStale() {
	if s.dead++; s.dead <= 1024 || s.dead <= len(s.due)/2 {
		return
	}
	s.due = slices.DeleteFunc(s.due, func(d sessionEntry[V]) bool { return d.row.Deleted || d.row.status.has(dead) })
	heap.Init(&s.due)
	s.dead = 0
}

type sessionHeap[V any] []sessionEntry[V]

func (h sessionHeap[V]) Len() int { return len(h) }
func (h sessionHeap[V]) Less(i, j int) bool {
	if h[i].last != h[j].last {
		return h[i].last < h[j].last
	}
	return h[i].row.key < h[j].row.key
}
func (h sessionHeap[V]) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *sessionHeap[V]) Push(x any)   { *h = append(*h, x.(sessionEntry[V])) }
func (h *sessionHeap[V]) Pop() any {
	n := len(*h) - 1
	x := (*h)[n]
	(*h)[n] = sessionEntry[V]{}
	*h = (*h)[:n]
	return x
}
