package store

import (
	"math"

	"github.com/weirstream/weir/internal/store/keys"
)

// The two kinds of sliding window: one ends with a record, the other starts right after one.
const (
	withRecord = iota
	afterRecord
)

// endOf returns the end of the window of the given kind that an index entry defines.
func (s *Sliding[V]) endOf(kind int, entry string) int64 {
	with, after := s.window.Ends(keys.DecodeTime(entry))
	if kind == withRecord {
		return with
	}
	return after
}

// nextIndexedEnd returns a lower bound for the next window end among uncached rows.
func (s *Sliding[V]) nextIndexedEnd(kind int) int64 {
	if l := s.cursors[kind]; l.valid {
		return s.endOf(kind, l.from)
	}
	return never
}

// loadDue loads the uncached keys with a window ending at last, and reads ahead some that also close at the watermark.
func (s *Sliding[V]) loadDue(last, watermark int64) error {
	for kind := range s.cursors {
		for s.nextIndexedEnd(kind) <= last && s.cursors[kind].valid {
			if err := s.loadBatch(kind, watermark); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Sliding[V]) loadBatch(kind int, watermark int64) error {
	found, err := s.cursors[kind].take(s.wb.part, "", indexBatchSize, func(entry string) bool {
		return s.window.ClosesAt(s.endOf(kind, entry)) <= watermark
	})
	if err != nil {
		return err
	}
	for _, entry := range found {
		key := entry[8:]
		if key = key[:timeOffset(key)]; s.keys[key] != nil {
			continue
		}
		if _, err := s.read(key); err != nil {
			return err
		}
	}
	return nil
}

// dropClosed deletes the rows that no open window needs from Pebble, and positions the index cursors.
func (s *Sliding[V]) dropClosed() error {
	b := s.wb.part.newBatch()
	err := s.wb.part.scan(indexKind, "", "", func(k, _ []byte) (bool, error) {
		entry := string(k)
		if row := entry[8:]; !s.isClosed(s.endOf(afterRecord, entry), row[:timeOffset(row)]) {
			s.cursors[afterRecord] = indexCursor{true, entry}
			return false, nil
		}
		if err := b.delete(indexKind, entry); err != nil {
			return false, err
		}
		return true, b.delete(rowKind, entry[8:])
	})
	if err != nil {
		return b.discard(err)
	}
	s.evicted.MatchAllBefore = math.MinInt64
	if first := s.cursors[afterRecord]; first.valid {
		open := s.window.FirstOpen(s.closedTo)
		if s.lastKey != "" {
			open = s.last // still open for keys after lastKey
		}
		s.cursors[withRecord] = indexCursor{true, max(first.from, keys.EncodeTime(open))}
		latest, _, err := s.wb.part.last(indexKind)
		if err != nil {
			return b.discard(err)
		}
		s.evicted.MatchAllBefore = s.window.ClosesAt(s.endOf(afterRecord, latest))
		closesAt := func(t rowTimes) int64 { return s.window.ClosesAt(s.lastWindowEnd(t[0])) }
		if err := s.wb.segments.open(s.wb.part, s.wb.retention(), s.evicted.MatchAllBefore, closesAt); err != nil {
			return b.discard(err)
		}
		s.index.foundEntries()
	}
	return b.commit(nil)
}

// writeIndexEntry adds a row's time index entry to b.
func (s *Sliding[V]) writeIndexEntry(b *batch, r *rowBase) error {
	return s.index.add(b, orderKey(r.Start, r.key))
}

// trimIndex deletes the index entries of rows that had expired as of a commit that is fully written to Pebble. The rows
// themselves are already deleted.
func (s *Sliding[V]) trimIndex(b *batch, bound string) error {
	to := keys.DecodeTime(bound)
	empty := len(s.keys) == 0 && !s.cursors[withRecord].valid && !s.cursors[afterRecord].valid && to == s.closedTo
	if to <= s.trimmed || !s.index.begin(empty) {
		return nil
	}
	lo, hi := keys.EncodeTime(s.window.Needed(s.trimmed)), keys.EncodeTime(s.window.Needed(to))
	s.trimmed = to
	if lo >= hi {
		return nil
	}
	return b.deleteRange(indexKind, lo, hi)
}
