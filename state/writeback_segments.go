package state

import (
	"errors"
	"math"

	"github.com/cockroachdb/pebble/v2"
	"github.com/vmihailenco/msgpack/v5"
)

// segments tells which head of a changelog can be cut off: a stretch of it is
// no longer needed once every row in it is closed, since a row that was written
// again later stands in a later stretch.
type segments struct {
	list  []segment
	from  int64 // where the present stretch begins
	until int64 // the latest deadline in the present stretch
	some  bool
	each  int   // commits of a segment, where there are many; 0: one
	last  int   // those of the last segment
	kept  int64 // the offset up to which Pebble has them
}

// A segment is a stretch of the changelog: its first offset, and when the last
// of its rows is closed.
type segment struct{ from, until int64 }

// maxSegments bounds the list; beyond it, neighbours are merged, and those that follow are as long as they are: with short ones
// behind it, the first would take in another each time, and never be closed as a whole.
const maxSegments = 1024

func (s *segments) flushed(deadline int64) {
	if !s.some || deadline > s.until {
		s.until = deadline
	}
	s.some = true
}

// A segmentsRow is how Pebble has them, beside the position. Rows alone only tell when the last of them is closed: if a store were
// opened again and again before that, none of the log could ever be cut off.
type segmentsRow struct {
	Wait        int64 // the deadline of a row of time 0, since grace may be another now
	End         int64 // the offset up to which they are known
	Each        int
	From, Until []int64
}

const segmentsKey = "segments"

// open says that the log may hold rows up to that deadline, besides what was kept. wait is the deadline of a row of time 0.
func (s *segments) open(p *Partition, wait, deadline int64) error {
	v, closer, err := pebbleOf(p.db).Get(p.key(positionKind, segmentsKey))
	if errors.Is(err, pebble.ErrNotFound) {
		s.list = append(s.list, segment{0, deadline})
		return nil
	} else if err != nil {
		return p.broken("read what is needed of the changelog", err)
	}
	defer closer.Close()
	var r segmentsRow
	if err := msgpack.Unmarshal(v, &r); err != nil {
		return p.fail("read what is needed of the changelog", err)
	}
	if r.Wait != wait || r.End > s.from || len(r.From) != len(r.Until) {
		r = segmentsRow{}
	}
	for i := range r.From {
		s.list = append(s.list, segment{r.From[i], r.Until[i]})
	}
	s.list = append(s.list, segment{r.End, deadline})
	s.each, s.last, s.kept = r.Each, r.Each, r.End
	return nil
}

// keep adds them to a batch that takes Pebble to an offset, each time that the log has grown by a sixteenth of what is needed of it.
func (s *segments) keep(b *batch, wait, end int64) error {
	if len(s.list) < 4 || end-s.kept <= (end-s.list[0].from)/16 {
		return nil
	}
	r := segmentsRow{Wait: wait, End: end, Each: s.each}
	for _, g := range s.list {
		if g.from < end {
			r.From, r.Until = append(r.From, g.from), append(r.Until, g.until)
		}
	}
	v, err := msgpack.Marshal(&r)
	if err != nil {
		return err
	}
	s.kept = end
	return b.set(positionKind, segmentsKey, v)
}

func (s *segments) committed(end int64) {
	if s.some {
		s.add(segment{s.from, s.until})
	}
	s.from, s.some = end, false
}

// add adds the stretch of a commit.
func (s *segments) add(next segment) {
	if n := len(s.list); n > 0 && s.last < s.each {
		s.list[n-1].until = max(s.list[n-1].until, next.until)
		s.last++
		return
	}
	if len(s.list) < maxSegments/4 { // event time stood still for a while, and has gone on
		s.each /= 2
	}
	s.list, s.last = append(s.list, next), 1
	if len(s.list) <= maxSegments {
		return
	}
	half := s.list[:0]
	for i := 0; i < len(s.list); i += 2 {
		m := s.list[i]
		if i+1 < len(s.list) {
			m.until = max(m.until, s.list[i+1].until)
		}
		half = append(half, m)
	}
	s.list, s.each = half, 2*max(s.each, 1)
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
