package store

import (
	"bytes"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/store/packed"
)

// packCommits is the number of commits after an eviction during which flushes pack rarely used rows.
const packCommits = 1000

// pack packs rows that were not used recently until decoded rows use at most an eighth of the store's memory. Rows too
// large to pack are not rescanned until the cache has grown.
func (s *keyValue) pack() {
	s.peak.observe(len(s.rows))
	target := max(s.size()/8, s.unpackable+s.unpackable/8)
	s.unpackable = 0
	if s.sweep(func() bool { return s.bytes <= target }, s.packRow) {
		s.unpackable = s.bytes
	}
	s.freeSpareCapacity()
}

// freeSpareCapacity reallocates the containers that most rows have left.
func (s *keyValue) freeSpareCapacity() {
	if shrinkMap(&s.rows, &s.peak) {
		s.ring = slices.Clone(s.ring)
	}
	s.shrinkLists()
}

// packRow packs a row that is about to leave the cache, and reports whether it succeeded.
func (s *keyValue) packRow(r *rowBase) bool {
	if r.Deleted || r.status.has(dirty) || int(r.size) > s.packed.PageSize() {
		return false
	}
	if r.status.has(matchesSlot) {
		s.packed.Return(r.loan)
		r.loan = 0
		return true
	}
	row, err := s.encode(r)
	if err != nil { // the next write of the row reports the error
		return false
	}
	if r.queuePos == 0 {
		return r.status.has(written) && s.putPacked(r, row, packed.UpToDate)
	}
	if !s.putPacked(r, row, s.queue.since(r)) {
		return false
	}
	s.queue.remove(r)
	return true
}

// packOnFlush packs a row that Flush has just encoded, if memory is short and the row is not hot. It reports whether
// the row left the cache.
func (s *keyValue) packOnFlush(commit int64, r *rowBase, row []byte) bool {
	if r.loan != 0 {
		s.packed.MarkStale(r.loan)
	}
	hot := r.status.has(cacheHit)
	r.status &^= cacheHit
	if commit > s.packUntil || hot || r.Deleted {
		return false
	}
	since := commit
	if r.queuePos != 0 {
		since = s.queue.since(r)
	}
	if !s.putPacked(r, row, since) {
		return false
	}
	if r.queuePos != 0 {
		s.queue.remove(r)
	}
	s.forget(r)
	s.resize(r, 0)
	return true
}

// putPacked stores the encoding of r in a page, and reports whether it fit. See packed.Store.Put for since.
func (s *keyValue) putPacked(r *rowBase, row []byte, since int64) bool {
	if !s.packed.Put(r.key, row, r.loan, r.status.has(written), since) {
		return false
	}
	r.loan = 0
	return true
}

// freeSlot frees the packed slot lent to r, if any.
func (s *keyValue) freeSlot(r *rowBase) {
	if r.loan != 0 {
		s.packed.Remove(r.loan)
		r.loan = 0
		r.status &^= matchesSlot
	}
}

// unpack decodes the packed row of key into the cache. It returns nil if the key is not packed.
func (s *keyValue) unpack(key []byte) (*rowBase, error) {
	e, ok := s.packed.Find(key)
	if !ok {
		if s.packed.HasDropped() {
			s.cold, s.evicted = true, evictedKeys{unknown: true}
		}
		return nil, nil
	}
	r := s.newRow(key)
	if err := s.decode(r, e.Row); err != nil {
		s.retire(r)
		return nil, err
	}
	if !e.InPebble {
		r.status &^= written
	}
	if r.loan = s.packed.Lend(key, e); r.loan != 0 {
		r.status |= matchesSlot
	}
	s.insert(r)
	return r, nil
}

// withPacked appends decoded copies of the packed rows that are neither cached nor up to date in Pebble.
func (s *keyValue) withPacked(rows []*rowBase) ([]*rowBase, error) {
	var failed error
	s.packed.EachUnwritten(func(key, row []byte) {
		r, err := s.load(string(key), row)
		if rows = append(rows, r); err != nil {
			failed = err
		}
	})
	return rows, failed
}

// setPacked is the packed.WriteFunc that adds a row to the batch.
func (b *batch) setPacked(key string, row []byte, stale bool) error {
	if b.p.view.tracking && !stale {
		b.p.view.writing(strings.Clone(key), false)
	}
	if err := b.set(rowKind, key, row); err != nil {
		return err
	}
	return b.commitIfFull()
}

// evictPages writes pages to Pebble and evicts them, to shrink the store to target bytes. It does nothing while the
// store has uncommitted changes.
func (s *keyValue) evictPages(target int64) error {
	if s.size() <= target || !s.allCommitted() {
		return nil
	}
	s.packed.Defragment()
	victims := s.packed.ChooseVictims(s.size() - target)
	if len(victims) == 0 {
		return nil
	}
	b := s.part.newBatch()
	if err := s.deleteClosed(b); err != nil {
		return b.discard(err)
	}
	if err := s.packed.WritePages(victims, b.setPacked); err != nil {
		return b.discard(err)
	}
	if err := b.commit(nil); err != nil {
		return err
	}
	for _, n := range victims {
		s.packed.EvictPage(n, s.recallLoan)
	}
	s.packed.TrimIndex(s.size())
	return nil
}

// recallLoan detaches a cached row from its slot, whose page is being evicted.
func (s *keyValue) recallLoan(key string, inPebble bool) {
	r := s.rows[key]
	if inPebble {
		r.status |= written
	}
	r.loan = 0
	r.status &^= matchesSlot
}

// copyPackedToView copies some unwritten packed rows to a view that is being opened, and reports whether more remain.
func (w *writeback) copyPackedToView() (more bool) {
	v := &w.part.view
	v.page, more = w.packed.ScanUnwritten(v.page, viewStep, func(key, row []byte) { v.put(string(key), bytes.Clone(row)) })
	return more
}
