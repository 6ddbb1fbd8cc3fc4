package store

import (
	"math"

	"github.com/weirstream/weir/internal/store/keys"
)

// sideIndexKey returns the time index key of a join row.
func sideIndexKey(side int, ms int64, rowKey string) string {
	return indexKey(Deadline{Clock(side), ms}, rowKey)
}

// sideIndexRange returns the range of a side's index entries with timestamps from ms on.
func sideIndexRange(side int, ms int64) (lo, hi string) {
	return sideIndexKey(side, ms, ""), string([]byte{byte(side) + 1})
}

// dropClosed deletes already closed rows from Pebble and finds the first index entry of an open row on each side.
func (s *Buffer[V]) dropClosed() error {
	b := s.wb.part.newBatch()
	latest, hasOpenRows := int64(math.MinInt64), false
	for side := range s.cursors {
		lo, hi := sideIndexRange(side, math.MinInt64)
		err := s.wb.part.scan(indexKind, lo, hi, func(k, _ []byte) (bool, error) {
			entry := string(k)
			if !s.isClosed(s.orderOf(side, entry)) {
				s.cursors[side] = indexCursor{true, entry}
				return false, nil
			}
			if err := b.delete(indexKind, entry); err != nil {
				return false, err
			}
			return true, b.delete(rowKind, entry[9:])
		})
		if err != nil {
			return b.discard(err)
		}
		if !s.cursors[side].valid {
			continue
		}
		last, _, err := s.wb.part.lastBelow(indexKind, hi)
		if err != nil {
			return b.discard(err)
		}
		latest, hasOpenRows = max(latest, s.waits.closesAt(s.waits.due(side, indexTime(last)))), true
	}
	s.evicted.MatchAllBefore = latest
	if hasOpenRows {
		if err := s.wb.segments.open(s.wb.part, s.wb.retention(), latest, s.waits.bothOverAt); err != nil {
			return b.discard(err)
		}
		s.index.foundEntries()
	}
	return b.commit(nil)
}

// orderOf returns the order key of the row that an index entry refers to.
func (s *Buffer[V]) orderOf(side int, entry string) string {
	return orderKey(s.waits.due(side, indexTime(entry)), entry[9:])
}

// mustRead reports whether a side's uncached rows must be loaded to close them. At the end of a bounded run this
// includes quiet sides, because the last row determines the final watermark.
func (s *Buffer[V]) mustRead(side int, watermark int64) bool {
	return s.cursors[side].valid && (!s.waits.Quiet[side] || watermark == math.MaxInt64)
}

// nextIndexed returns the smallest order key among the index entries that must be loaded, or false if there are none.
func (s *Buffer[V]) nextIndexed(watermark int64) (order string, ok bool) {
	for side := range s.cursors {
		if s.mustRead(side, watermark) {
			if o := s.orderOf(side, s.cursors[side].from); !ok || o < order {
				order, ok = o, true
			}
		}
	}
	return order, ok
}

// loadDue loads the keys of up to indexBatchSize due index entries per side.
func (s *Buffer[V]) loadDue(watermark int64) error {
	for side := range s.cursors {
		if !s.mustRead(side, watermark) {
			continue
		}
		_, hi := sideIndexRange(side, 0)
		found, err := s.cursors[side].take(s.wb.part, hi, indexBatchSize, func(entry string) bool {
			return s.waits.closesAt(s.waits.due(side, indexTime(entry))) <= watermark
		})
		if err != nil {
			return err
		}
		for _, entry := range found {
			key := s.groupKey(entry[9:])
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

// An indexRange is a range of time index keys. It is empty if to is "".
type indexRange struct{ from, to string }

// skipQuiet closes the uncached rows of quiet sides. They are deleted later without being read.
func (s *Buffer[V]) skipQuiet(watermark int64) {
	for side, cursor := range s.cursors {
		entry := cursor.from
		to := sideIndexKey(side, s.waits.openTime(side, watermark), "")
		if !s.cursors[side].valid || to <= entry {
			continue
		}
		if s.skipped[side].to == "" {
			s.skipped[side].from = entry
		}
		s.skipped[side].to, s.cursors[side].from, s.wb.closing = to, to, true
	}
}

// deleteSkipped deletes the rows closed by skipQuiet and finds the first index entry after them.
func (s *Buffer[V]) deleteSkipped(b *batch) error {
	for side, skipped := range s.skipped {
		if skipped.to == "" {
			continue
		}
		next, more := "", false
		_, hi := sideIndexRange(side, 0)
		err := s.wb.part.scan(indexKind, skipped.from, hi, func(k, _ []byte) (bool, error) {
			if entry := string(k); entry >= skipped.to {
				next, more = entry, true
				return false, nil
			} else if err := b.delete(rowKind, entry[9:]); err != nil {
				return false, err
			}
			return true, b.commitIfFull()
		})
		if err != nil {
			return err
		}
		if s.cursors[side].from == skipped.to {
			s.cursors[side] = indexCursor{more, next}
		}
		s.skipped[side] = indexRange{}
	}
	return nil
}

// writeIndexEntry adds a row's time index entry to b.
func (s *Buffer[V]) writeIndexEntry(b *batch, r *rowBase) error {
	return s.index.add(b, sideIndexKey(sideOf(r.key), r.Start, r.key))
}

// trimIndex deletes the index entries of rows that were closed as of a commit that is fully written to Pebble. The rows
// themselves are already deleted.
func (s *Buffer[V]) trimIndex(b *batch, bound string) error {
	to := keys.DecodeTime(bound)
	empty := len(s.keys) == 0 && !s.cursors[0].valid && !s.cursors[1].valid && to == s.closedTo // only closed rows are indexed
	if to <= s.trimmed || !s.index.begin(empty) {
		return nil
	}
	for side := range s.cursors {
		lo, hi := sideIndexKey(side, s.waits.openTime(side, s.trimmed), ""), sideIndexKey(side, s.waits.openTime(side, to), "")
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

// openTime returns the earliest timestamp on a side that is still open at the watermark.
func (w Wait) openTime(side int, watermark int64) int64 {
	wait := w.Reach[side] + w.Grace + 1
	if watermark < math.MinInt64+wait {
		return math.MinInt64
	}
	return watermark - wait + 1
}
