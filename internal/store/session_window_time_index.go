package store

import (
	"math"

	"github.com/weirstream/weir/internal/store/keys"
)

// dropClosed deletes already closed sessions from Pebble and finds the first index entry of an open one.
func (s *Session[V]) dropClosed() error {
	b := s.wb.part.newBatch()
	err := s.wb.part.scan(indexKind, "", "", func(k, _ []byte) (bool, error) {
		order := string(k)
		if !s.isClosed(order) {
			s.cursor = indexCursor{true, order}
			return false, nil
		}
		if err := b.delete(indexKind, order); err != nil {
			return false, err
		}
		_, err := s.wb.part.get(order[8:], func(v []byte) error {
			last, err := sessionEnd(order[8:], v)
			if err == nil && s.isClosed(orderKey(last, order[8:])) {
				err = b.delete(rowKind, order[8:])
			}
			return err
		})
		return true, err
	})
	if err != nil {
		return b.discard(err)
	}
	s.evicted.MatchAllBefore = math.MinInt64
	if s.cursor.valid {
		order, _, err := s.wb.part.last(indexKind)
		if err != nil {
			return b.discard(err)
		}
		s.evicted.MatchAllBefore = s.window.ClosesAt(keys.DecodeTime(order))
		closesAt := func(t rowTimes) int64 { return s.window.ClosesAt(t[0]) }
		if err := s.wb.segments.open(s.wb.part, s.wb.retention(), s.evicted.MatchAllBefore, closesAt); err != nil {
			return b.discard(err)
		}
		s.index.foundEntries()
	}
	return b.commit(nil)
}

// loadDue loads the keys of up to limit due index entries.
func (s *Session[V]) loadDue(watermark int64, limit int) error {
	if !s.cursor.valid || s.window.ClosesAt(keys.DecodeTime(s.cursor.from)) > watermark {
		return nil
	}
	found, err := s.cursor.take(s.wb.part, "", limit, func(entry string) bool {
		return s.window.ClosesAt(keys.DecodeTime(entry)) <= watermark
	})
	if err != nil {
		return err
	}
	for _, order := range found {
		key := order[8 : len(order)-8]
		if s.keys[key] != nil {
			continue
		}
		if _, err := s.read(key); err != nil {
			return err
		}
	}
	return nil
}

// writeIndexEntry adds a row's time index entry to b.
func (s *Session[V]) writeIndexEntry(b *batch, r *rowBase) error {
	return s.index.add(b, orderKey(r.Last, r.key))
}

// closedBound returns the order key below which all sessions are closed.
func (s *Session[V]) closedBound() string {
	if s.lastClosed == "" {
		return s.closedBelow
	}
	return max(s.closedBelow, s.lastClosed+"\x00")
}

// trimIndex deletes the index entries below the closedBound of a commit that is fully written to Pebble. Their sessions
// are already deleted, or were extended and have newer entries.
func (s *Session[V]) trimIndex(b *batch, bound string) error {
	empty := len(s.keys) == 0 && !s.cursor.valid && bound == s.closedBound() // only closed rows are indexed
	if bound <= s.trimmed || !s.index.begin(empty) {
		return nil
	}
	lo := s.trimmed
	s.trimmed = bound
	return b.deleteRange(indexKind, lo, bound)
}
