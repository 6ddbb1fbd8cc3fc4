package store

import (
	"math"

	"github.com/weirstream/weir/internal/store/joinlog"
)

// ClosedAt reports whether records of a side with this timestamp have expired.
func (s *Join) ClosedAt(side int, ms int64) bool {
	return s.waits.OverAt(side, ms) <= s.closed.Closed
}

// isClosed is ClosedAt for a row key. It also accounts for an unfinished Close pass.
func (s *Join) isClosed(rowKey string) bool {
	side, ms := sideOf(rowKey), joinTime(rowKey)
	if s.ClosedAt(side, ms) {
		return true
	}
	last, interrupted := s.closed.Time()
	due := s.waits.due(side, ms)
	return interrupted && (due < last || due == last && rowKey <= s.closed.After[8:])
}

// Deadline returns a lower bound for the watermark at which the next row expires, or MaxInt64 if there are no rows.
func (s *Join) Deadline() int64 {
	deadline := int64(math.MaxInt64)
	for side := range s.sides {
		if open := s.sides[side].open; open.nonEmpty {
			deadline = min(deadline, s.waits.OverAt(side, open.lo))
		}
	}
	return deadline
}

// NextVisit returns a lower bound for the watermark at which Close next visits a row, or else closes the last one. It returns
// MaxInt64 if there are no rows.
// Deadline cannot serve, because after each Close it is the next millisecond.
func (s *Join) NextVisit() int64 {
	next := int64(math.MaxInt64)
	for side := range s.sides {
		d := &s.sides[side]
		if !d.open.nonEmpty {
			continue
		}
		first := d.open.hi
		if len(d.due) > 0 {
			first = min(first, indexTime(d.due[0]))
		}
		if d.dueFrom != "" {
			first = min(first, indexTime(d.dueFrom))
		}
		if r, ok := d.rows.FirstExpiring(); ok {
			first = min(first, joinTime(r.Key()))
		}
		next = min(next, s.waits.OverAt(side, max(first, d.open.lo)))
	}
	return next
}

// Progress returns how far rows have been closed.
func (s *Join) Progress() Progress { return s.closed }

// Resume returns the watermark at which an interrupted Close continues, or MinInt64.
func (s *Join) Resume() int64 {
	if due, ok := s.closed.Time(); ok {
		return s.waits.closesAt(due)
	}
	return math.MinInt64
}

// Close expires records up to the watermark. It visits those that are neither matched nor on a quiet side, by expiry
// time, then by row key. After limit visits it returns true, and must be called again before Add.
func (s *Join) Close(watermark int64, limit int, visit func(*JoinRow) error) (more bool, err error) {
	last := ""
	for {
		next, ok, err := s.nextDue(watermark)
		if err != nil {
			return false, err
		}
		if !ok {
			s.finishClose(watermark)
			return false, nil
		}
		if limit <= 0 {
			if last != "" {
				s.closed.After = orderKey(s.waits.due(sideOf(last), joinTime(last)), last)
			}
			return true, nil
		}
		r, err := s.take(next)
		if err != nil {
			return false, err
		}
		if r == nil {
			continue
		}
		last, limit, s.closing = next.key, limit-1, true
		if err := visit(r); err != nil {
			return false, err
		}
	}
}

// A dueJoinRow is a row that may need a visit.
type dueJoinRow struct {
	key      string
	due      int64
	cached   joinlog.Row
	isCached bool
}

// nextDue returns the first row in closing order that may need a visit at the watermark.
func (s *Join) nextDue(watermark int64) (first dueJoinRow, found bool, err error) {
	consider := func(r dueJoinRow) {
		r.due = s.waits.due(sideOf(r.key), joinTime(r.key))
		if s.waits.closesAt(r.due) <= watermark && (!found || r.due < first.due || r.due == first.due && r.key < first.key) {
			first, found = r, true
		}
	}
	for side := range s.sides {
		d := &s.sides[side]
		if err := s.readDue(side, watermark); err != nil {
			return first, false, err
		}
		if len(d.due) > 0 { // precedes a cached row with the same key, by which take recognizes the duplicate
			consider(dueJoinRow{key: d.due[0][9:]})
		}
		if r, ok := d.rows.FirstExpiring(); ok {
			consider(dueJoinRow{key: r.Key(), cached: r, isCached: true})
		}
	}
	return first, found, nil
}

// readDue reads the next index entries of a side if some may be due and none is left.
func (s *Join) readDue(side int, watermark int64) error {
	d := &s.sides[side]
	if len(d.due) > 0 || d.dueFrom == "" || s.waits.OverAt(side, indexTime(d.dueFrom)) > watermark {
		return nil
	}
	from := d.dueFrom
	_, hi := sideIndexRange(side, 0)
	d.dueFrom = ""
	return s.part.scan(indexKind, from, hi, func(k, _ []byte) (bool, error) {
		entry := string(k)
		if indexTime(entry) > d.evicted.hi { // the remaining rows are cached
			return false, nil
		}
		if len(d.due) >= indexBatchSize {
			d.dueFrom = entry
			return false, nil
		}
		d.due = append(d.due, entry)
		return true, nil
	})
}

// take moves past the result of nextDue, and returns its row if that needs a visit.
func (s *Join) take(next dueJoinRow) (*JoinRow, error) {
	d := &s.sides[sideOf(next.key)]
	if next.isCached {
		d.rows.TakeExpiring()
		return s.yieldCached(next.cached)
	}
	d.due = d.due[1:]
	sequence := joinSequence(next.key)
	cached, ok := d.rows.Last(s.hashOf(next.key), joinPrefix(next.key), joinTime(next.key), sequence)
	if ok && cached.Sequence() == sequence || s.isClosed(next.key) {
		return nil, nil
	}
	s.rowKey = append(s.rowKey[:0], next.key...)
	key, value, err := s.files.logs[sideOf(next.key)].Seek(s.rowKey, joinTime(next.key)).Next()
	if err != nil || string(key) != next.key {
		return nil, s.files.wrap(readJoinRows, err)
	}
	r, err := s.yield(next.key, value)
	if err != nil || s.files.isMatched(r.Value) {
		return nil, err
	}
	return r, nil
}

// finishClose closes all rows up to the watermark, and drops the oldest pages if they hold no others.
func (s *Join) finishClose(watermark int64) {
	if watermark == math.MaxInt64 { // end of a bounded run: advance only to where the last row closed
		watermark = s.Resume()
		for side := range s.sides {
			if open := s.sides[side].open; open.nonEmpty {
				watermark = max(watermark, s.waits.OverAt(side, open.hi))
			}
		}
	}
	s.closed = Progress{Closed: max(s.closed.Closed, watermark)}
	for side := range s.sides {
		d, from := &s.sides[side], s.waits.openTime(side, s.closed.Closed)
		s.closing = s.closing || d.open.nonEmpty && d.open.lo < from
		d.open.dropBefore(from)
		if d.evicted.dropBefore(from); !d.evicted.nonEmpty {
			d.due, d.dueFrom = nil, ""
		}
		for _, latest, ok := d.rows.Oldest(); ok && s.ClosedAt(side, latest); _, latest, ok = d.rows.Oldest() {
			d.rows.DropOldest()
		}
	}
}

// expireFiles drops the files whose rows have all closed. The closing must be committed.
func (s *Join) expireFiles(b *batch) error {
	for side := range s.sides {
		if err := s.files.expire(b, side, s.waits.openTime(side, s.closed.Closed)); err != nil {
			return err
		}
	}
	return nil
}

// dropClosed drops the expired files when the store opens, and finds the time range of the open rows.
func (s *Join) dropClosed() error {
	b, latest := s.part.newBatch(), int64(math.MinInt64)
	if err := s.expireFiles(b); err != nil {
		return b.discard(err)
	}
	for side := range s.sides {
		d := &s.sides[side]
		d.open.lo, d.open.hi, d.open.nonEmpty = s.files.logs[side].Times()
		d.open.dropBefore(s.waits.openTime(side, s.closed.Closed))
		if _, interrupted := s.closed.Time(); interrupted {
			d.open.dropBefore(s.waits.openTime(side, s.Resume()-1))
		}
		if !d.open.nonEmpty {
			continue
		}
		d.evicted, latest = d.open, max(latest, s.waits.OverAt(side, d.open.hi))
		if !s.waits.Quiet[side] {
			s.rewindDue(side, d.open.lo)
		}
	}
	if s.sides[0].open.nonEmpty || s.sides[1].open.nonEmpty {
		if err := s.segments.open(s.part, s.retention(), latest, s.waits.bothOverAt); err != nil {
			return b.discard(err)
		}
	}
	return s.files.save(b)
}
