package store

import (
	"fmt"
	"math"
	"sort"

	"github.com/weirstream/weir/internal/store/joinlog"
)

// The methods in this file follow the contracts of their namesakes in Writeback.

// A joinCommit is the changelog position after a commit, and the end of its rows on each side.
type joinCommit struct {
	commit int64
	at     Position
	ends   [2]joinlog.ID
}

func (s *Join) lastCommit() *joinCommit { return &s.commits[len(s.commits)-1] }

// retention returns the deadline that is saved with the segments.
func (s *Join) retention() int64 { return s.waits.closesAt(0) }

// Bytes returns the memory used by cached rows and by the index of the others.
func (s *Join) Bytes() (n int64) {
	for side := range s.sides {
		n += s.sides[side].rows.Bytes() + s.files.logs[side].Bytes()
	}
	return n
}

// Dirty returns the number of rows changed since the last Flush.
func (s *Join) Dirty() (n int) {
	for side := range s.sides {
		n += s.sides[side].rows.CountFrom(s.sides[side].flushed)
	}
	return n
}

// Unwritten returns the number of changes not yet written to the files. Pending deletions count as one per side.
func (s *Join) Unwritten() (n int) {
	for side := range s.sides {
		n += s.sides[side].rows.CountFrom(s.sides[side].written)
		if s.files.logs[side].CanExpire(s.waits.openTime(side, s.closed.Closed)) {
			n++
		}
	}
	return n - s.Dirty()
}

// Show does nothing, because join stores cannot be queried.
func (s *Join) Show() (more bool) { return false }

// NeededFrom returns the first changelog offset that a restore needs.
func (s *Join) NeededFrom(watermark int64) int64 { return s.segments.neededFrom(watermark) }

// Flush appends new and changed rows to the changelog.
func (s *Join) Flush(commit int64) error {
	if committed := s.lastCommit().commit; commit <= committed || commit < s.flushed {
		return s.part.fail("flush", fmt.Errorf("commit sequence numbers must increase: got %d after %d", commit, max(committed, s.flushed)))
	}
	s.flushed, s.closing = commit, false
	for side := range s.sides {
		d := &s.sides[side]
		for r, ok := d.rows.From(d.flushed); ok; r, ok = d.rows.From(r.ID() + 1) {
			if key := r.Key(); !s.isClosed(key) {
				encoded, err := s.encodingOf(r)
				if err != nil {
					return err
				}
				s.log.Append(key, encoded, r.Time())
				s.segments.flushed(s.waits.OverAt(side, r.Time()))
			}
		}
		d.flushed = d.rows.End()
	}
	return nil
}

// Committed allows the flushed rows to be written to the files.
func (s *Join) Committed(commit int64, pos Position) {
	pos.Offset = max(pos.Offset, s.lastCommit().at.Offset) // pos may be lower if nothing was appended
	s.part.releaseReader()
	s.commits = append(s.commits, joinCommit{commit, pos, [2]joinlog.ID{s.sides[0].flushed, s.sides[1].flushed}})
	s.segments.committed(pos.Offset)
}

// WriteBehind writes up to limit rows of commits up to due, drops expired files, and saves the position.
func (s *Join) WriteBehind(due int64, limit int) (n int, err error) {
	if committed := s.lastCommit().commit; s.Dirty() > 0 || s.closing || s.flushed > committed {
		return 0, s.part.fail("write cached rows to disk",
			fmt.Errorf("the store has uncommitted changes (its last commit was number %d); this is an internal error in Weir, "+
				"so report it as a bug; a restart resumes from the last commit", committed))
	}
	b := s.part.newBatch()
	if err := s.expireFiles(b); err != nil {
		return 0, b.discard(err)
	}
	for _, c := range s.commits { // both sides of the oldest commit come first, so that the position advances
		if c.commit > due {
			break
		}
		for side := range s.sides {
			wrote, err := s.write(side, c.ends[side], limit-n)
			if err != nil {
				return 0, b.discard(err)
			}
			n += wrote
		}
	}
	if err := s.files.stage(b); err != nil {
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

// write appends up to limit open, unwritten rows of a side before end to the files, and returns their number.
//
// It omits a row that a committed copy has replaced. The position may then pass the row, but not the copy until that is written, so a
// restore gets the copy from the changelog. An uncommitted copy could be aborted.
func (s *Join) write(side int, end joinlog.ID, limit int) (n int, err error) {
	d := &s.sides[side]
	copiesAreCommitted := d.rows.CountFrom(s.lastCommit().ends[side]) == 0
	for r, ok := d.rows.From(d.written); ok && r.ID() < end && n < limit; r, ok = d.rows.From(d.written) {
		isReplaced := copiesAreCommitted && r.Has(joinlog.Superseded)
		if !isReplaced && !s.isClosed(r.Key()) {
			encoded, err := s.encodingOf(r)
			if err != nil {
				return n, err
			}
			if err := s.files.append(r.Key(), encoded); err != nil {
				return n, err
			}
			n++
		}
		d.written = r.ID() + 1
	}
	return n, nil
}

// position returns the changelog position up to which all open rows are in the files, and whether it has advanced.
func (s *Join) position() (Position, bool) {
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

// Evict frees about n bytes and returns the bytes freed. It drops decoded values first, then the oldest pages of the
// larger side, and then the index of the files. Pages with uncommitted rows stay.
func (s *Join) Evict(n int64) (int64, error) {
	before := s.Bytes()
	missing := func() int64 { return n - (before - s.Bytes()) }
	for side := range s.sides {
		s.sides[side].rows.DropDecoded(missing())
	}
	for side, ok := s.sideToEvict(); ok && missing() > 0; side, ok = s.sideToEvict() {
		if err := s.evictOldest(side); err != nil {
			return 0, err
		}
	}
	logs := s.files.logs
	if logs[1].Bytes() > logs[0].Bytes() {
		logs[0], logs[1] = logs[1], logs[0]
	}
	for _, log := range logs {
		if err := log.Shrink(missing()); err != nil {
			return 0, s.files.wrap(writeJoinRows, err)
		}
	}
	return before - s.Bytes(), s.files.save(s.part.newBatch())
}

// sideToEvict returns the larger of the sides whose first page has only committed rows.
func (s *Join) sideToEvict() (largest int, found bool) {
	for side := range s.sides {
		rows := &s.sides[side].rows
		end, _, ok := rows.Oldest()
		if ok && end <= s.lastCommit().ends[side] && (!found || rows.Bytes() > s.sides[largest].rows.Bytes()) {
			largest, found = side, true
		}
	}
	return largest, found
}

// evictOldest writes the unwritten rows of a side's first page and drops it.
func (s *Join) evictOldest(side int) error {
	d := &s.sides[side]
	end, _, _ := d.rows.Oldest()
	if _, err := s.write(side, end, math.MaxInt); err != nil {
		return err
	}
	var unvisited timeRange
	for r, ok := d.rows.From(0); ok && r.ID() < end; r, ok = d.rows.From(r.ID() + 1) {
		if s.isClosed(r.Key()) {
			continue
		}
		d.evicted.add(r.Time())
		if !r.Has(joinlog.Matched) {
			unvisited.add(r.Time())
		}
	}
	if unvisited.nonEmpty && !s.waits.Quiet[side] {
		s.rewindDue(side, unvisited.lo)
	}
	d.rows.DropOldest()
	return nil
}

// rewindDue makes Close read the index entries of a side again from a timestamp on.
func (s *Join) rewindDue(side int, ms int64) {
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
