package state

import "github.com/weirstream/weir/state/internal/keys"

// deletionPace spaces out the deletions of a join side in which few rows close per write-behind pass. Each deletion begins with a seek in
// all of Pebble's recent files, which costs as much as deleting hundreds of rows. Reads ignore closed rows, so they only take space.
type deletionPace struct {
	skips, skipped int // passes
}

const (
	// deletionRows is the number of rows that is worth a seek, and that is sorted at once.
	deletionRows = 2000
	// maxDeletionSkips bounds the work of one deletion if the rate rises.
	maxDeletionSkips = 7
)

// skip reports whether the current pass leaves the closed rows to a later one.
func (p *deletionPace) skip() bool {
	p.skipped++
	return p.skipped <= p.skips
}

// observe records the number of rows that a pass has deleted after skip.
func (p *deletionPace) observe(rows int) {
	*p = deletionPace{skips: min(deletionRows*p.skipped/max(rows, 1)-1, maxDeletionSkips)}
}

// deleteClosed adds the deletions of a side's closed rows to b. The closing must be committed.
func (s *joinStore) deleteClosed(b *batch, side int) error {
	d, open := &s.sides[side], s.waits.openTime(side, s.closed.Closed)
	if !s.hasClosedRows(side) || d.pace.skip() && d.open.nonEmpty {
		return nil
	}
	if d.deleted == 0 {
		d.indexFrom = d.stored.lo
	}
	lo, hi := sideIndexRange(side, d.stored.lo)
	d.stored.nonEmpty = false
	var rows []keys.Item[string]
	before := d.deleted
	err := s.part.scan(indexKind, lo, hi, func(k, _ []byte) (_ bool, err error) {
		entry := string(k)
		if ms := indexTime(entry); ms >= open {
			d.stored.lo, d.stored.nonEmpty = ms, true
			return false, nil
		}
		d.deleted++
		if rows = append(rows, keys.Item[string]{Value: entry[9:]}); len(rows) == deletionRows {
			rows, err = rows[:0], deleteSorted(b, rows)
		}
		return true, err
	})
	if d.pace.observe(d.deleted - before); err == nil {
		err = deleteSorted(b, rows)
	}
	if err != nil || d.deleted < s.trimAfter && d.open.nonEmpty {
		return err
	}
	d.deleted = 0
	return b.deleteRange(indexKind, sideIndexKey(side, d.indexFrom, ""), sideIndexKey(side, open, ""))
}

func deleteSorted(b *batch, rows []keys.Item[string]) error {
	keys.Sort(rows, func(key string) string { return key })
	for _, r := range rows {
		if err := b.delete(rowKind, r.Value); err != nil {
			return err
		}
		if err := b.commitIfFull(); err != nil {
			return err
		}
	}
	return nil
}

// hasClosedRows reports whether closed rows of a side, or the index entries of its last rows, await deletion.
func (s *joinStore) hasClosedRows(side int) bool {
	d := &s.sides[side]
	return d.stored.nonEmpty && d.stored.lo < s.waits.openTime(side, s.closed.Closed) || d.deleted > 0 && !d.open.nonEmpty
}
