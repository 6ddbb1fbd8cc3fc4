package state

import (
	"fmt"
	"math"
	"sort"
	"unsafe"

	"github.com/weirstream/weir/state/internal/joinlog"
	"github.com/weirstream/weir/state/internal/keys"
)

// The methods in this file follow the contracts of their namesakes in Writeback.

// A joinCommit is the changelog position after a commit, and the end of its rows on each side.
type joinCommit struct {
	commit int64
	at     Position
	ends   [2]joinlog.ID
}

func (s *joinStore) lastCommit() *joinCommit { return &s.commits[len(s.commits)-1] }

// retention returns the deadline that a Buffer saves with its segments.
func (s *joinStore) retention() int64 { return s.waits.closesAt(0) }

// Bytes returns the memory used by cached rows.
func (s *joinStore) Bytes() int64 { return s.sides[0].bytes() + s.sides[1].bytes() }

func (d *joinSide) bytes() int64 { return d.rows.Bytes() + d.lookups.size() }

// Dirty returns the number of rows changed since the last Flush.
func (s *joinStore) Dirty() (n int) {
	for side := range s.sides {
		n += s.sides[side].rows.CountFrom(s.sides[side].flushed)
	}
	return n
}

// Unwritten returns the number of changes not yet written to Pebble. Pending deletions count as one per side.
func (s *joinStore) Unwritten() (n int) {
	for side := range s.sides {
		if n += s.sides[side].rows.CountFrom(s.sides[side].written); s.hasClosedRows(side) {
			n++
		}
	}
	return n - s.Dirty()
}

// Show does nothing, because join stores cannot be queried.
func (s *joinStore) Show() (more bool) { return false }

// NeededFrom returns the first changelog offset that a restore needs.
func (s *joinStore) NeededFrom(watermark int64) int64 { return s.segments.neededFrom(watermark) }

// Flush implements storehooks.JoinStore.
func (s *joinStore) Flush(commit int64) error {
	if committed := s.lastCommit().commit; commit <= committed || commit < s.flushed {
		return s.part.fail("flush", fmt.Errorf("commit sequence numbers must increase: got %d after %d", commit, max(committed, s.flushed)))
	}
	s.flushed, s.closing = commit, false
	for side := range s.sides {
		d := &s.sides[side]
		for r, ok := d.rows.From(d.flushed); ok; r, ok = d.rows.From(r.ID() + 1) {
			if key := r.Key(); !s.isClosed(key) {
				s.log.Append(key, r.Value(), r.Time())
				s.segments.flushed(s.waits.OverAt(side, r.Time()))
			}
		}
		d.flushed = d.rows.End()
	}
	return nil
}

// Committed allows the flushed rows to be written to Pebble.
func (s *joinStore) Committed(commit int64, pos Position) {
	pos.Offset = max(pos.Offset, s.lastCommit().at.Offset) // pos may be lower if nothing was appended
	s.part.releaseReader()
	s.commits = append(s.commits, joinCommit{commit, pos, [2]joinlog.ID{s.sides[0].flushed, s.sides[1].flushed}})
	s.segments.committed(pos.Offset)
}

// WriteBehind writes up to limit rows of commits up to due, deletes closed rows, and saves the position.
func (s *joinStore) WriteBehind(due int64, limit int) (n int, err error) {
	if committed := s.lastCommit().commit; s.Dirty() > 0 || s.closing || s.flushed > committed {
		return 0, s.part.fail("write cached rows to disk",
			fmt.Errorf("the store has uncommitted changes (its last commit was number %d)", committed))
	}
	b := s.part.newBatch()
	for side := range s.sides {
		if err := s.deleteClosed(b, side); err != nil {
			return 0, b.discard(err)
		}
	}
	for _, c := range s.commits { // both sides of the oldest commit come first, so that the position advances
		if c.commit > due {
			break
		}
		for side := range s.sides {
			s.collect(side, c.ends[side], limit)
		}
	}
	if n, err = s.writeCollected(b); err != nil {
		return 0, b.discard(err)
	}
	pos, moved := s.position()
	if moved {
		if err := s.segments.save(b, s.retention(), pos.Offset); err != nil {
			return 0, b.discard(err)
		}
	}
	if b.b.Empty() && !moved {
		return n, b.b.Close()
	}
	return n, b.commit(&pos)
}

// collect adds the open, unwritten rows of a side before end to s.writeBuf, until that has limit rows.
func (s *joinStore) collect(side int, end joinlog.ID, limit int) {
	d := &s.sides[side]
	for r, ok := d.rows.From(d.written); ok && r.ID() < end && len(s.writeBuf) < limit; r, ok = d.rows.From(d.written) {
		if d.written = r.ID() + 1; !s.isClosed(r.Key()) {
			s.writeBuf = append(s.writeBuf, keys.Item[joinlog.Row]{Value: r})
			d.stored.add(r.Time())
		}
	}
}

// writeCollected adds the rows in s.writeBuf and their index entries to b, and returns their number. Index entries come
// first, so that a crash leaves no row that would never be deleted.
func (s *joinStore) writeCollected(b *batch) (n int, err error) {
	rows := s.writeBuf
	s.writeBuf = rows[:0]
	defer clear(rows)
	for _, item := range rows { // nearly in time order, which is cheap for Pebble
		r := item.Value
		s.value = append(keys.AppendTime(append(s.value[:0], byte(sideOf(r.Key()))), r.Time()), r.Key()...)
		if err := b.set(indexKind, unsafe.String(&s.value[0], len(s.value)), nil); err != nil {
			return 0, err
		}
		if err := b.commitIfFull(); err != nil {
			return 0, err
		}
	}
	keys.Sort(rows, joinlog.Row.Key)
	for i, item := range rows {
		r := item.Value
		if r.Has(joinlog.Superseded) && (i > 0 && rows[i-1].Value.Key() == r.Key()) {
			continue // its copy was sorted before it
		}
		if err := b.set(rowKind, r.Key(), r.Value()); err != nil {
			return 0, err
		}
		if err := b.commitIfFull(); err != nil {
			return 0, err
		}
	}
	return len(rows), nil
}

// position returns the changelog position up to which all open rows are in Pebble, and whether it has advanced.
func (s *joinStore) position() (Position, bool) {
	n := sort.Search(len(s.commits), func(i int) bool {
		for side := range s.sides {
			if r, ok := s.sides[side].rows.From(s.sides[side].written); ok && r.ID() < s.commits[i].ends[side] {
				return true
			}
		}
		return false
	})
	if n <= 1 {
		return s.commits[0].at, false
	}
	s.commits = append(s.commits[:0], s.commits[n-1:]...)
	return s.commits[0].at, true
}

// evictionRows is the number of rows after which an eviction sorts and writes what it has collected.
const evictionRows = 16 << 10

// Evict frees about n bytes and returns the bytes freed. It drops decoded values first, then the oldest pages of the
// larger side. Pages with uncommitted rows stay.
func (s *joinStore) Evict(n int64) (int64, error) {
	before := s.Bytes()
	missing := func() int64 { return n - (before - s.Bytes()) }
	for side := range s.sides {
		s.sides[side].rows.DropDecoded(missing())
	}
	b := s.part.newBatch()
	for missing() > 0 {
		larger := 0
		if s.sides[1].bytes() > s.sides[0].bytes() {
			larger = 1
		}
		if !s.evictOldest(larger) && !s.evictOldest(1-larger) {
			s.sides[0].lookups, s.sides[1].lookups = nil, nil
			break
		}
		if len(s.writeBuf) >= evictionRows {
			if _, err := s.writeCollected(b); err != nil {
				return 0, b.discard(err)
			}
		}
	}
	if _, err := s.writeCollected(b); err != nil || b.b.Empty() {
		return before - s.Bytes(), b.discard(err)
	}
	return before - s.Bytes(), b.commit(nil)
}

// evictOldest collects the unwritten rows of a side's first page and drops it. It reports false if there is no page
// whose rows are all committed.
func (s *joinStore) evictOldest(side int) bool {
	d := &s.sides[side]
	end, latest, ok := d.rows.Oldest()
	if !ok || end > s.lastCommit().ends[side] {
		return false
	}
	s.collect(side, end, math.MaxInt)
	previous, until, unvisited := "", s.waits.OverAt(side, latest), timeRange{}
	for r, ok := d.rows.From(0); ok && r.ID() < end; r, ok = d.rows.From(r.ID() + 1) {
		key := r.Key()
		if s.isClosed(key) {
			continue
		}
		if d.evicted.add(r.Time()); !r.Has(joinlog.Matched) {
			unvisited.add(r.Time())
		}
		if prefix := joinPrefix(key); prefix != previous {
			previous = prefix
			d.filter.Add(prefix, until, s.closed.Closed)
			if d.lookups != nil {
				if hash := s.hashOf(key); d.lookups.slot(hash).prefix == prefix {
					d.lookups.set(hash, joinLookup{})
				}
			}
		}
	}
	if unvisited.nonEmpty && !s.waits.Quiet[side] {
		s.rewindDue(side, unvisited.lo)
	}
	d.rows.DropOldest()
	return true
}

// rewindDue makes Close read the index entries of a side again from a timestamp on.
func (s *joinStore) rewindDue(side int, ms int64) {
	d, from := &s.sides[side], sideIndexKey(side, ms, "")
	if due, interrupted := s.closed.Time(); interrupted && due == s.waits.due(side, ms) {
		from += s.closed.After[8:]
	}
	if len(d.due) > 0 && from <= d.due[len(d.due)-1] {
		d.due, d.dueFrom = nil, d.due[0]
	}
	if d.dueFrom == "" || from < d.dueFrom {
		d.dueFrom = from
	}
}
