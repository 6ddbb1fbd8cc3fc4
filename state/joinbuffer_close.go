package state

import (
	"math"
	"slices"
)

// ClosedAt reports whether a row of a side at ms is closed here.
func (s *Buffer[V]) ClosedAt(side int, ms int64) bool {
	return s.waits.closesAt(s.waits.due(side, ms)) <= s.closedTo
}

// isClosed is ClosedAt for an order key, also while a Close is under way.
func (s *Buffer[V]) isClosed(order string) bool {
	if order < s.base {
		return true
	}
	after := s.after()
	return after != "" && order <= after
}

// openFrom returns the order key that no row is below which closes after the
// watermark.
func (s *Buffer[V]) openFrom(watermark int64) string {
	wait := s.waits.Grace + 1
	switch {
	case watermark == math.MaxInt64:
		return "\xff\xff\xff\xff\xff\xff\xff\xff\xff"
	case watermark < math.MinInt64+wait:
		return ""
	}
	return sortable(watermark - wait + 1)
}

// Deadline is the watermark at which the next row closes, or one before that;
// MaxInt64 if there is none.
func (s *Buffer[V]) Deadline() int64 {
	d, next := int64(math.MaxInt64), s.due.next
	if s.quiet(0) {
		next = s.due.least
	}
	if due, ok := next(); ok {
		d = s.waits.closesAt(due)
	}
	for side, hinted := range s.hinted {
		if hinted {
			d = min(d, s.waits.closesAt(s.waits.due(side, hintTime(s.hints[side]))))
		}
	}
	return d
}

// Resume is the least watermark that a closing which was interrupted goes on at;
// MinInt64 if none was.
func (s *Buffer[V]) Resume() int64 {
	if due, ok := s.Progress().Time(); ok {
		return s.waits.closesAt(due)
	}
	return math.MinInt64
}

// Progress is how far closing has come.
func (s *Buffer[V]) Progress() Progress { return Progress{Closed: s.closedTo, After: s.after()} }

// Close shows visit every row that closes at the watermark or before, in the
// order in which they are due, then of their keys, and forgets it. Of a quiet side
// it shows only those that are in the cache, and none if both are. visit says
// whether it made a result of it: Close stops after limit of those and then
// returns true. It must then be called again, before any other change.
func (s *Buffer[V]) Close(watermark int64, limit int, visit func(*Row[V]) (bool, error)) (bool, error) {
	if s.quiet(watermark) {
		s.closeQuietly(watermark)
	} else if more, err := s.closeInOrder(watermark, limit, visit); more || err != nil {
		return more, err
	}
	s.passOver(watermark)
	if watermark == math.MaxInt64 { // the end of a bounded run: time stands where the last row closed
		watermark = max(s.closedTo, s.Resume())
	}
	s.closedTo, s.last, s.resumed = max(s.closedTo, watermark), nil, ""
	s.base = s.openFrom(s.closedTo)
	return false, nil
}

// closeInOrder closes the rows that somebody may want to see, and reports whether more are due.
func (s *Buffer[V]) closeInOrder(watermark int64, limit int, visit func(*Row[V]) (bool, error)) (more bool, err error) {
	for s.isDue(watermark) {
		if limit <= 0 {
			return true, nil
		}
		if s.hintIsNext(watermark) {
			if err := s.followHints(watermark); err != nil {
				return false, err
			}
		}
		n, err := s.closeCached(watermark, limit, visit)
		if err != nil {
			return false, err
		}
		limit -= n
	}
	return false, nil
}

// isDue reports whether there are rows to show.
func (s *Buffer[V]) isDue(watermark int64) bool {
	if due, some := s.due.next(); some && s.waits.closesAt(due) <= watermark {
		return true
	}
	for side, hint := range s.hints {
		if s.mustRead(side, watermark) && s.waits.closesAt(s.waits.due(side, hintTime(hint))) <= watermark {
			return true
		}
	}
	return false
}

// hintIsNext reports whether no row in the cache is to be closed before one that a hint leads to.
func (s *Buffer[V]) hintIsNext(watermark int64) bool {
	bar, barred := s.nextHint(watermark)
	if !barred {
		return false
	}
	next, some := s.due.first()
	return !some || orderKey(next.due, next.row.key) >= bar
}

// closeCached closes rows that are in the cache, until limit of them have made a
// result. Those that come after a hint must wait until that has been followed.
func (s *Buffer[V]) closeCached(watermark int64, limit int, visit func(*Row[V]) (bool, error)) (n int, err error) {
	bar, barred := s.nextHint(watermark)
	for n < limit {
		next, some := s.due.first()
		if !some || s.waits.closesAt(next.due) > watermark || barred && orderKey(next.due, next.row.key) >= bar {
			break
		}
		r := next.row
		s.due.remove()
		s.last, s.closing = r, true
		s.forget(r, next.of)
		shown, err := visit(r)
		if err != nil {
			return n, err
		}
		if shown {
			n++
		}
	}
	return n, nil
}

// after is the order key of the last row closed by a Close that has not ended;
// else empty.
func (s *Buffer[V]) after() string {
	if s.last != nil {
		return orderKey(s.last.Last, s.last.key)
	}
	return s.resumed
}

// forget takes a closed row out of the cache.
func (s *Buffer[V]) forget(r *Row[V], g *Buffered[V]) {
	s.bury(r)
	side := sideOf(r.key)
	if rows := g.Rows[side]; rows[0] == r { // rows of a side close in their order
		rows[0] = nil
		g.Rows[side] = rows[1:]
	} else {
		i := slices.Index(rows, r)
		g.Rows[side] = slices.Delete(rows, i, i+1)
	}
	s.leave(g)
}

// bury takes a closed row out of the books. It is deleted from Pebble once that is committed.
func (s *Buffer[V]) bury(r *Row[V]) {
	s.Writeback.forget(r)
	if r.status.has(written) {
		s.doomed = append(s.doomed, r.key)
	}
}
