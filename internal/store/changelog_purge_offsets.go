package store

import (
	"math"

	"github.com/vmihailenco/msgpack/v5"
)

// segments tracks how far a changelog's log start offset can advance. An offset range is obsolete once all its rows are
// closed; a row that was updated later also appears in a later range.
//
// Invariant: the last record of every open row lies at or after the start of a segment whose deadline is not before the row's. Segments
// are dropped from the front only, so that record is never purged.
//
// Closed windows and sessions get no tombstones. Instead the changelog is purged up to the first range that has an open row, and a
// restore drops the closed rows that remain. The store notes the latest deadline of each range that it writes. A replaySummary supplies
// the ranges that were restored, so purging continues after a task has moved or lost its disk.
type segments struct {
	list              []segment
	from              int64 // first offset of the open transaction
	until             int64 // latest row deadline in the open transaction
	hasRows           bool
	commitsPerSegment int   // grows when segments are merged; 0 means one
	commitsInLast     int   // commits in the last segment
	savedTo           int64 // offset up to which the list is saved in Pebble
}

// A segment is an offset range of the changelog: its first offset, and the watermark at which its last row closes.
type segment struct{ from, until int64 }

// maxSegments bounds the list. Beyond it, adjacent segments are merged and new segments become equally long. Otherwise
// every merge would extend the first segment, and it would never become obsolete.
const maxSegments = 1024

func (s *segments) flushed(deadline int64) {
	if !s.hasRows || deadline > s.until {
		s.until = deadline
	}
	s.hasRows = true
}

// A segmentsRow is the stored form of segments; its field names are part of the format. The rows alone reveal only the
// latest deadline, so without it a frequently reopened store could never purge its changelog.
type segmentsRow struct {
	Wait        int64 // deadline of a row with timestamp 0; detects a changed grace period
	End         int64 // offset up to which the segments are known
	Each        int
	From, Until []int64
}

const segmentsKey = "segments"

// open builds the segments of the log so far: first the saved ones, then those of replayed records. Offsets that neither covers get
// latest, the deadline of the store's last row. retention is the deadline of a row with timestamp 0. closesAt must be monotonic.
func (s *segments) open(p *Partition, retention, latest int64, closesAt func(rowTimes) int64) error {
	if err := s.load(p, retention); err != nil {
		return err
	}
	replayed, err := loadReplaySummary(p)
	if err != nil {
		return err
	}
	known := s.savedTo
	if known < replayed.end && replayed.end <= s.from {
		if known < replayed.start {
			s.list = append(s.list, segment{known, latest})
		}
		for _, g := range replayed.list {
			s.list = append(s.list, segment{max(g.from, known), min(closesAt(g.latest), latest)})
		}
		known = replayed.end
	}
	s.list = append(s.list, segment{known, latest})
	return nil
}

// load reads the saved segments, unless they no longer apply.
func (s *segments) load(p *Partition, retention int64) error {
	v, err := p.metadataRow(segmentsKey, readRetention)
	if err != nil || v == nil {
		return err
	}
	var r segmentsRow
	if err := msgpack.Unmarshal(v, &r); err != nil {
		return p.fail(readRetention, err)
	}
	if r.Wait != retention || r.End > s.from || len(r.From) != len(r.Until) {
		return nil
	}
	for i := range r.From {
		s.list = append(s.list, segment{r.From[i], r.Until[i]})
	}
	s.commitsPerSegment, s.commitsInLast, s.savedTo = r.Each, r.Each, r.End
	return nil
}

// save adds the segments to a batch that advances the position to end, whenever the needed part of the log has grown by
// a sixteenth.
func (s *segments) save(b *batch, retention, end int64) error {
	if len(s.list) < 4 || end-s.savedTo <= (end-s.list[0].from)/16 {
		return nil
	}
	r := segmentsRow{Wait: retention, End: end, Each: s.commitsPerSegment}
	for _, g := range s.list {
		if g.from < end {
			r.From, r.Until = append(r.From, g.from), append(r.Until, g.until)
		}
	}
	v, err := msgpack.Marshal(&r)
	if err != nil {
		return err
	}
	s.savedTo = end
	return b.set(positionKind, segmentsKey, v)
}

func (s *segments) committed(end int64) {
	if s.hasRows {
		s.add(segment{s.from, s.until})
	}
	s.from, s.hasRows = end, false
}

// add appends the offset range of one commit.
func (s *segments) add(next segment) {
	if n := len(s.list); n > 0 && s.commitsInLast < s.commitsPerSegment {
		s.list[n-1].until = max(s.list[n-1].until, next.until)
		s.commitsInLast++
		return
	}
	if len(s.list) < maxSegments/4 { // event time has resumed after a stall
		s.commitsPerSegment /= 2
	}
	s.list, s.commitsInLast = append(s.list, next), 1
	if len(s.list) > maxSegments {
		s.mergePairs()
	}
}

// mergePairs merges adjacent segments, except for pairs of over twice the average length, which are fewer than half. Otherwise the short
// segments of new commits would soon cause all restored ones to be merged into one.
func (s *segments) mergePairs() {
	rest := s.list
	longest := 4 * (rest[len(rest)-1].from - rest[0].from) / maxSegments
	s.list = s.list[:0]
	for ; len(rest) > 2; rest = rest[2:] {
		if rest[2].from-rest[0].from > longest {
			s.list = append(s.list, rest[:2]...)
		} else {
			s.list = append(s.list, segment{rest[0].from, max(rest[0].until, rest[1].until)})
		}
	}
	s.list, s.commitsPerSegment = append(s.list, rest...), 2*max(s.commitsPerSegment, 1)
}

func (s *segments) neededFrom(watermark int64) int64 {
	n := 0
	for n < len(s.list) && s.list[n].until <= watermark && watermark != math.MinInt64 {
		n++
	}
	s.list = append(s.list[:0], s.list[n:]...)
	if len(s.list) > 0 {
		return s.list[0].from
	}
	return s.from
}
