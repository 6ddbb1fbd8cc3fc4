package state

import "math"

// sideHint is where Pebble has the hint that leads to a row of a side.
func sideHint(side int, ms int64, rowKey string) string {
	return hintKey(Deadline{Clock(side), ms}, rowKey)
}

// ofSide is the range of the hints of a side from a time on.
func ofSide(side int, ms int64) (lo, hi string) {
	return sideHint(side, ms, ""), string([]byte{byte(side) + 1})
}

// dropClosed deletes the rows in Pebble that were closed before, and finds the
// first hint of the others.
func (s *Buffer[V]) dropClosed() error {
	b := s.part.newBatch()
	latest, any := int64(math.MinInt64), false
	for side := range s.hints {
		lo, hi := ofSide(side, math.MinInt64)
		err := s.part.scan(indexKind, lo, hi, func(k, _ []byte) (bool, error) {
			hint := string(k)
			if !s.isClosed(s.orderOf(side, hint)) {
				s.hinted[side], s.hints[side] = true, hint
				return false, nil
			}
			if err := b.delete(indexKind, hint); err != nil {
				return false, err
			}
			return true, b.delete(rowKind, hint[9:])
		})
		if err != nil {
			return b.discard(err)
		}
		if !s.hinted[side] {
			continue
		}
		last, _, err := s.part.lastBelow(indexKind, hi)
		if err != nil {
			return b.discard(err)
		}
		latest, any = max(latest, s.waits.closesAt(s.waits.due(side, hintTime(last)))), true
	}
	s.away.before = latest
	if any {
		if err := s.segments.open(s.part, s.waitOfRows(), latest); err != nil {
			return b.discard(err)
		}
		s.fresh, s.left = s.enough, true
	}
	return b.commit(nil)
}

// orderOf is the order key of the row that a hint of a side leads to.
func (s *Buffer[V]) orderOf(side int, hint string) string {
	return orderKey(s.waits.due(side, hintTime(hint)), hint[9:])
}

// mustRead reports whether rows of a side that only Pebble has must be read to be
// closed at a watermark. At the end of a bounded run, the last of them says where
// time stands.
func (s *Buffer[V]) mustRead(side int, watermark int64) bool {
	return s.hinted[side] && (!s.waits.Quiet[side] || watermark == math.MaxInt64)
}

// nextHint is the least order key that a hint leads to which must be followed,
// false if none does.
func (s *Buffer[V]) nextHint(watermark int64) (order string, some bool) {
	for side := range s.hints {
		if s.mustRead(side, watermark) {
			if o := s.orderOf(side, s.hints[side]); !some || o < order {
				order, some = o, true
			}
		}
	}
	return order, some
}

// followHints loads the keys of hints that are due, some of each side.
func (s *Buffer[V]) followHints(watermark int64) error {
	for side := range s.hints {
		if !s.mustRead(side, watermark) {
			continue
		}
		var found []string
		next, more := "", false
		_, hi := ofSide(side, 0)
		err := s.part.scan(indexKind, s.hints[side], hi, func(k, _ []byte) (bool, error) {
			hint := string(k)
			if len(found) >= followAtOnce || s.waits.closesAt(s.waits.due(side, hintTime(hint))) > watermark {
				next, more = hint, true
				return false, nil
			}
			found = append(found, hint)
			return true, nil
		})
		if err != nil {
			return err
		}
		s.hinted[side], s.hints[side] = more, next
		for _, hint := range found {
			key := s.groupOf(hint[9:])
			if s.keys[key] != nil {
				continue
			}
			if _, err := s.read(key); err != nil {
				return err
			}
		}
	}
	return nil
}

// A span is a range of hints; empty if it has no end.
type span struct{ from, to string }

// passOver closes the rows that only Pebble has and that nobody wants to see: they
// will be deleted without having been read.
func (s *Buffer[V]) passOver(watermark int64) {
	for side, hint := range s.hints {
		to := sideHint(side, s.openTime(side, watermark), "")
		if !s.hinted[side] || to <= hint {
			continue
		}
		if s.unseen[side].to == "" {
			s.unseen[side].from = hint
		}
		s.unseen[side].to, s.hints[side], s.closing = to, to, true
	}
}

// dropUnseen deletes the rows that were passed over, and finds the first hint
// after them.
func (s *Buffer[V]) dropUnseen(b *batch) error {
	for side, unseen := range s.unseen {
		if unseen.to == "" {
			continue
		}
		next, more := "", false
		_, hi := ofSide(side, 0)
		err := s.part.scan(indexKind, unseen.from, hi, func(k, _ []byte) (bool, error) {
			if hint := string(k); hint >= unseen.to {
				next, more = hint, true
				return false, nil
			} else if err := b.delete(rowKind, hint[9:]); err != nil {
				return false, err
			}
			return true, b.spill()
		})
		if err != nil {
			return err
		}
		if s.hints[side] == unseen.to {
			s.hinted[side], s.hints[side] = more, next
		}
		s.unseen[side] = span{}
	}
	return nil
}

// writeHint adds the hint that leads to a row. While the row is in the cache,
// nobody need follow it.
func (s *Buffer[V]) writeHint(b *batch, r *Row[V]) error {
	s.fresh, s.left = s.fresh+1, true
	return b.set(indexKind, sideHint(sideOf(r.key), r.Start, r.key), nil)
}

// trim deletes the hints of rows that were closed at a commit up to which
// everything is in Pebble: the rows themselves are deleted there by then.
func (s *Buffer[V]) trim(b *batch, edge string) error {
	to := fromSortable(edge)
	empty := len(s.keys) == 0 && !s.hinted[0] && !s.hinted[1] && to == s.closedTo // then, all hints are of closed rows
	if !s.left || s.fresh < s.enough && !empty || to <= s.trimmed {
		return nil
	}
	s.fresh, s.left = 0, !empty
	for side := range s.hints {
		lo, hi := sideHint(side, s.openTime(side, s.trimmed), ""), sideHint(side, s.openTime(side, to), "")
		if lo >= hi {
			continue
		}
		if err := b.deleteRange(indexKind, lo, hi); err != nil {
			return err
		}
	}
	s.trimmed = to
	return nil
}

// openTime is the least time of a row of a side that closes after the watermark.
func (s *Buffer[V]) openTime(side int, watermark int64) int64 {
	wait := s.waits.Reach[side] + s.waits.Grace + 1
	if watermark < math.MinInt64+wait {
		return math.MinInt64
	}
	return watermark - wait + 1
}
