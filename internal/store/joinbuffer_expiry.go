package store

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/store/keys"
)

// ClosedAt reports whether a join record is too old to buffer, because the store has already expired records of that
// age. side is the join input, 0 or 1, and ms is the record's timestamp in Unix milliseconds.
func (s *Buffer[V]) ClosedAt(side int, ms int64) bool {
	return s.waits.closesAt(s.waits.due(side, ms)) <= s.closedTo
}

// isClosed is ClosedAt for an order key. It also accounts for an unfinished Close pass.
func (s *Buffer[V]) isClosed(order string) bool {
	if order < s.closedBelow {
		return true
	}
	after := s.lastClosedKey()
	return after != "" && order <= after
}

// openFrom returns a lower bound for the order keys of rows that are still open at the watermark.
func (s *Buffer[V]) openFrom(watermark int64) string {
	wait := s.waits.Grace + 1
	switch {
	case watermark == math.MaxInt64:
		return "\xff\xff\xff\xff\xff\xff\xff\xff\xff"
	case watermark < math.MinInt64+wait:
		return ""
	}
	return keys.EncodeTime(watermark - wait + 1)
}

// Deadline returns a lower bound for the watermark at which the next row expires, or MaxInt64 if there are no rows.
func (s *Buffer[V]) Deadline() int64 {
	d := int64(math.MaxInt64)
	if next, ok := s.due.first(); ok {
		d = s.waits.closesAt(next.due)
	}
	for side, cursor := range s.cursors {
		if cursor.valid {
			d = min(d, s.waits.closesAt(s.waits.due(side, indexTime(cursor.from))))
		}
	}
	return d
}

// Resume returns the watermark at which [Buffer.Close] reached its batch limit and stopped removing expired records. To
// continue, call Close with at least this watermark. The result is math.MinInt64 if no removal is unfinished.
func (s *Buffer[V]) Resume() int64 {
	if due, ok := s.Progress().Time(); ok {
		return s.waits.closesAt(due)
	}
	return math.MinInt64
}

// Progress returns how far the join buffer has got in removing expired rows. The result is saved with each commit, so
// that the store can resume from there after a restart.
func (s *Buffer[V]) Progress() Progress {
	return Progress{Closed: s.closedTo, After: s.lastClosedKey()}
}

// Close removes the buffered join records that expire at or before watermark; it does not close the store. It calls
// visit for each record, ordered by expiry time, then by key. visit reports whether it emitted a join result.
//
// After limit results, Close stops and returns true. Call it again before making any other change to the store.
//
// Wait.Quiet marks a join input whose records produce no result on expiry. Such records are visited only if they are in
// memory, and not at all if both inputs are marked.
func (s *Buffer[V]) Close(watermark int64, limit int, visit func(*Row[V]) (bool, error)) (bool, error) {
	if s.quiet(watermark) {
		s.closeQuietly(watermark)
	} else if more, err := s.closeInOrder(watermark, limit, visit); more || err != nil {
		return more, err
	}
	s.skipQuiet(watermark)
	if watermark == math.MaxInt64 { // end of a bounded run: advance only to where the last row closed
		watermark = max(s.closedTo, s.Resume())
	}
	s.closedTo, s.last, s.resumed = max(s.closedTo, watermark), nil, ""
	s.closedBelow = s.openFrom(s.closedTo)
	return false, nil
}

// closeInOrder closes the rows that must be visited, and reports whether more are due.
func (s *Buffer[V]) closeInOrder(watermark int64, limit int, visit func(*Row[V]) (bool, error)) (more bool, err error) {
	for s.isDue(watermark) {
		if limit <= 0 {
			return true, nil
		}
		if s.indexIsNext(watermark) {
			if err := s.loadDue(watermark); err != nil {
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

// isDue reports whether any row must be visited at the watermark.
func (s *Buffer[V]) isDue(watermark int64) bool {
	if next, ok := s.due.first(); ok && s.waits.closesAt(next.due) <= watermark {
		return true
	}
	for side, cursor := range s.cursors {
		entry := cursor.from
		if s.mustRead(side, watermark) && s.waits.closesAt(s.waits.due(side, indexTime(entry))) <= watermark {
			return true
		}
	}
	return false
}

// indexIsNext reports whether the next row to close may be an uncached one.
func (s *Buffer[V]) indexIsNext(watermark int64) bool {
	bound, bounded := s.nextIndexed(watermark)
	if !bounded {
		return false
	}
	next, ok := s.due.first()
	return !ok || orderKey(next.due, next.row.key) >= bound
}

// closeCached closes cached rows until limit of them have emitted a result. To preserve order, it stops at the first
// index entry that has not been loaded.
func (s *Buffer[V]) closeCached(watermark int64, limit int, visit func(*Row[V]) (bool, error)) (n int, err error) {
	bound, bounded := s.nextIndexed(watermark)
	for n < limit {
		next, ok := s.due.first()
		if !ok || s.waits.closesAt(next.due) > watermark || bounded && orderKey(next.due, next.row.key) >= bound {
			break
		}
		r := next.row
		s.due.remove()
		s.last, s.wb.closing = r, true
		s.forget(r, next.group)
		emitted, err := visit(r)
		if err != nil {
			return n, err
		}
		if emitted {
			n++
		}
	}
	return n, nil
}

// lastClosedKey returns the order key of the last row closed by an unfinished Close pass, or "".
func (s *Buffer[V]) lastClosedKey() string {
	if s.last != nil {
		return orderKey(s.last.Last, s.last.key)
	}
	return s.resumed
}

// forget removes a closed row from the cache.
func (s *Buffer[V]) forget(r *Row[V], g *Buffered[V]) {
	s.markClosed(r)
	side := sideOf(r.key)
	if rows := g.Rows[side]; rows[0] == r { // common case: the rows of a side close in order
		rows[0] = nil
		g.Rows[side] = rows[1:]
	} else {
		i := slices.Index(rows, r)
		g.Rows[side] = slices.Delete(rows, i, i+1)
	}
	s.uncacheIfEmpty(g)
}

// markClosed stops tracking a closed row and schedules its deletion from Pebble for after the commit.
func (s *Buffer[V]) markClosed(r *Row[V]) {
	s.wb.forget(baseOf(r))
	if r.status.has(written) {
		s.wb.closedKeys = append(s.wb.closedKeys, r.key)
	}
}

// quiet reports whether rows can be closed without visiting them. That is never so at the end of a bounded run, because
// the last row determines the final watermark.
func (s *Buffer[V]) quiet(watermark int64) bool {
	return s.waits.Quiet == [2]bool{true, true} && watermark < math.MaxInt64
}

// closeQuietly closes the cached rows that expire at or before the watermark.
func (s *Buffer[V]) closeQuietly(watermark int64) {
	for next, ok := s.due.first(); ok && s.waits.closesAt(next.due) <= watermark; next, ok = s.due.first() {
		s.due.remove()
		s.forget(next.row, next.group)
		s.wb.closing = true
	}
}
