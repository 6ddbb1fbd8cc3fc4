package store

import (
	"cmp"

	"github.com/weirstream/weir/internal/store/keys"
)

// The methods of this file clean up a partition whose store is not open. They work in batches, and call proceed between those. It may
// restore further records, and returns false to stop. The next call then does the rest.

// DropClosedWindows deletes the closed rows of a store of windows or sessions. isClosed gets the end of a session, or else the time in the
// row key. If it holds for a time, it must hold for all earlier ones.
func (p *Partition) DropClosedWindows(isClosed func(ms int64) bool, proceed func() bool) error {
	if p.desc.Kind == "session" || p.desc.Kind == SlidingKind {
		return p.dropClosedByIndex(isClosed, proceed)
	}
	return p.dropClosedPanes(isClosed)
}

// DropStaleDeadlines deletes the index entries of each clock up to the first one that matches its row. A TTL that has grown leaves stale
// entries. A store would have to visit all overdue ones in a single call of Due, whereas those after the first match come due gradually.
// An index without stale entries costs one lookup per clock.
func (p *Partition) DropStaleDeadlines(proceed func() bool) error {
	if !p.hasMovingEntries(false) {
		return nil
	}
	for c := range byte(numClocks) {
		moved := 0
		isStale := func(r *indexReader, b *batch, entry string) (bool, error) {
			needed, err := r.entryOf(entry[9:])
			if err != nil || needed == "" || needed == entry {
				return needed == "", err
			}
			if _, exists, err := r.get(indexKind, needed); err != nil || exists {
				return true, err
			}
			// The TTL has grown. That affects every row, so most are left to the store, which moves each entry when it comes due.
			moved++
			return moved <= indexBatchSize, b.set(indexKind, needed, nil)
		}
		if done, err := p.trimIndex(string([]byte{c}), string([]byte{c + 1}), isStale, proceed); !done {
			return err
		}
	}
	return nil
}

// dropClosedByIndex deletes closed sessions, or the closed rows of sliding windows.
func (p *Partition) dropClosedByIndex(isClosed func(int64) bool, proceed func() bool) error {
	_, err := p.trimIndex("", "", func(r *indexReader, b *batch, entry string) (bool, error) {
		if !isClosed(keys.DecodeTime(entry)) {
			return false, nil
		}
		if r.sessions { // an active task keeps the earlier entries of a session that it extends
			if current, err := r.entryOf(entry[8:]); err != nil || current != entry {
				return true, err
			}
		}
		return true, b.delete(rowKind, entry[8:])
	}, proceed)
	return err
}

// trimIndex deletes the index entries from lo on, below hi, for as long as isObsolete holds. That function may add writes to the batch
// that deletes the entry. done is false after an error, or if proceed has returned false.
func (p *Partition) trimIndex(
	lo, hi string, isObsolete func(r *indexReader, b *batch, entry string) (bool, error), proceed func() bool,
) (done bool, _ error) {
	for {
		b, deleted := p.newBatch(), 0
		err := p.readIndex(p.desc.Kind == "session", func(r *indexReader) error {
			return p.scan(indexKind, lo, hi, func(k, _ []byte) (bool, error) {
				lo = string(k)
				if obsolete, err := isObsolete(r, b, lo); err != nil || !obsolete {
					return false, err
				}
				deleted++
				return deleted < indexBatchSize, b.delete(indexKind, lo)
			})
		})
		if err != nil || deleted == 0 {
			return err == nil, b.discard(err)
		}
		if err := b.commit(nil); err != nil || deleted < indexBatchSize {
			return err == nil, err
		}
		if !proceed() {
			return false, nil
		}
	}
}

// dropClosedPanes deletes the closed windows or slices of a Window. It reads one key of each.
func (p *Partition) dropClosedPanes(isClosed func(int64) bool) error {
	var lo, hi string // the range of the closed panes
	err := p.whileLeased(func() (err error) {
		for found := true; found && err == nil; {
			found = false
			err = p.scan(rowKind, hi, "", func(k, _ []byte) (bool, error) {
				start := keys.DecodeTime(k)
				if end := paneUpperBound(start); len(k) >= 8 && end != "" && isClosed(start) {
					lo, hi, found = cmp.Or(lo, keys.EncodeTime(start)), end, true
				}
				return false, nil
			})
		}
		return err
	})
	if err != nil || lo == "" {
		return err
	}
	b := p.newBatch()
	if err := b.deleteRange(rowKind, lo, hi); err != nil {
		return b.discard(err)
	}
	return b.commit(nil)
}

// DropClosedJoinRows drops the files of a join whose rows have all closed at a watermark.
func (p *Partition) DropClosedJoinRows(w Wait, watermark int64) error {
	files, err := p.openJoinFiles()
	if err != nil {
		return err
	}
	b := p.newBatch()
	for side := range files.logs {
		if err := files.expire(b, side, w.openTime(side, watermark)); err != nil {
			return b.discard(err)
		}
	}
	return files.save(b)
}
