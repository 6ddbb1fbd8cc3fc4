package store

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

func TestSlidingAgainstModel(t *testing.T) {
	kinds := []windowdef.Slide{
		windowdef.Sliding(5 * time.Millisecond),
		windowdef.Sliding(20 * time.Millisecond).Grace(3 * time.Millisecond),
		windowdef.Sliding(8 * time.Millisecond).Grace(20 * time.Millisecond),
	}
	runSeeds(t, 400, 150, func(seed uint64) subject { return newSlidingSubject(kinds[seed%uint64(len(kinds))]) },
		"interrupted", "committed while closing", "evicted while closing", "purged", "log purgeable", "opened with segments", "run again")
}

// slidingSubject drives a Sliding store like its operator and mirrors it in a map.
type slidingSubject struct {
	*Sliding[string]
	w           windowdef.Slide
	live, saved slidingModel
	ops         int
}

type slidingModel struct {
	rows      map[string]modelRow // by row key
	watermark int64
	closedTo  int64
	closing   bool
	shown     string // order key of the last window closed in the current pass, or empty
	over      bool   // a bounded run has ended
}

func newSlidingSubject(w windowdef.Slide) *slidingSubject {
	s := &slidingSubject{w: w, live: slidingModel{rows: map[string]modelRow{}, watermark: -40, closedTo: math.MinInt64}}
	s.save()
	return s
}

func (s *slidingSubject) kind() string { return SlidingKind }

func (s *slidingSubject) open(p *Partition, log Changelog, at Progress) (err error) {
	s.live.over = false
	if s.Sliding, err = OpenSliding(p, log, serde.String, s.w, at); err == nil {
		s.index.threshold = 3
	}
	return err
}

func (s *slidingSubject) change(r *rand.Rand) error {
	s.ops++
	key := [...]string{"", "a", "aa", "\xff"}[r.IntN(4)]
	ms := s.live.watermark + r.Int64N(60) - 40
	closed := s.live.closedTo
	if r.IntN(4) == 0 { // the record's partition is ahead
		closed = max(closed, s.live.watermark+r.Int64N(20))
	}
	from, open := max(ms, s.w.FirstOpen(closed)), s.w.FirstOpen(s.live.closedTo)
	if s.w.Late(ms, closed) {
		return nil
	}
	g, err := s.Of([]byte(key))
	if err != nil {
		return err
	}
	prefix := string(binary.AppendUvarint(nil, uint64(len(key)))) + key
	known := 0
	for k, m := range s.live.rows {
		if k[:timeOffset(k)] == prefix {
			known++
			if m.start == ms && (m.last == from || max(m.last, from) <= open) && s.Find(g, ms, from, open) == nil {
				return fmt.Errorf("row %q is not found for a record at %d from %d", k, ms, from)
			}
		}
	}
	if len(g.Rows) != known {
		return fmt.Errorf("key %q has %d rows, want %d", key, len(g.Rows), known)
	}
	row := s.Find(g, ms, from, open)
	if row == nil {
		row = s.Insert(g, ms, from)
	} else if m, ok := s.live.rows[row.key]; !ok || formatRow(row) != m.String() {
		return fmt.Errorf("row %q is %s, want %s", row.key, formatRow(row), m)
	}
	row.Value, row.Headers = strconv.Itoa(s.ops), randomHeaders(r)
	s.Touch(row)
	s.live.rows[row.key] = modelRow{value: row.Value, headers: printHeaders(row.Headers), time: ms, start: ms, last: row.Last}
	if r.IntN(4) == 0 {
		s.Weigh(g, r.IntN(5))
	}
	return nil
}

// windowRows returns the expected rows of a key's window, by row key.
func (s *slidingSubject) windowRows(last int64, prefix string) map[string]string {
	rows := map[string]string{}
	for k, m := range s.live.rows {
		if k[:timeOffset(k)] == prefix && window.Millis(s.w.EndingAt(last)).Contains(m.start) && m.last <= last {
			rows[k] = m.String()
		}
	}
	return rows
}

// next is the order key of the window to be closed next, empty if none is due.
func (s *slidingSubject) next() (next string) {
	for k, m := range s.live.rows {
		with, after := s.w.Ends(m.start)
		for _, last := range []int64{with, after} {
			o := orderKey(last, k[:timeOffset(k)])
			isDue := s.w.ClosesAt(last) > s.live.closedTo && s.w.ClosesAt(last) <= s.live.watermark && o > s.live.shown
			if last == with && m.last > m.start || !isDue || next != "" && o >= next {
				continue
			}
			if len(s.windowRows(last, o[8:])) > 0 {
				next = o
			}
		}
	}
	return next
}

func (s *slidingSubject) advance(r *rand.Rand, to int64) error {
	if !s.live.closing {
		s.live.watermark = max(s.live.watermark, to)
	}
	limit, shown := 1+r.IntN(4), 0
	more, err := s.Close(s.live.watermark, limit, func(g *Times[string], last int64) (bool, error) {
		rows := map[string]string{}
		for _, row := range g.In() {
			if row.Last <= last {
				rows[row.key] = formatRow(row)
			}
		}
		if len(rows) == 0 {
			return false, nil
		}
		shown++
		if o := orderKey(last, g.key); shown > limit || o != s.next() || !maps.Equal(rows, s.windowRows(last, g.key)) {
			return false, fmt.Errorf("Close visited window %d (limit %d) %q with %q, want %q with %q",
				shown, limit, o, rows, s.next(), s.windowRows(last, g.key))
		}
		s.live.shown = orderKey(last, g.key)
		return true, nil
	})
	if err != nil {
		return err
	}
	if s.live.closing = more; !more {
		err = s.ended()
	}
	maps.DeleteFunc(s.live.rows, func(k string, _ modelRow) bool { return s.closed(k, nil, s.Progress()) })
	return err
}

// ended checks the state after a completed Close pass.
func (s *slidingSubject) ended() error {
	if next := s.next(); next != "" {
		return fmt.Errorf("after the closing, window %q is due", next)
	}
	if s.live.watermark == math.MaxInt64 {
		if s.live.shown != "" {
			s.live.closedTo = max(s.live.closedTo, s.w.ClosesAt(keys.DecodeTime(s.live.shown)))
		}
		s.live.watermark, s.live.over = max(-40, s.live.closedTo), true
		if s.Deadline() != math.MaxInt64 {
			return fmt.Errorf("after the end of a bounded run the deadline is %d", s.Deadline())
		}
	} else {
		s.live.closedTo = max(s.live.closedTo, s.live.watermark)
	}
	s.live.shown = ""
	if want := (Progress{s.live.closedTo, ""}); s.Progress() != want {
		return fmt.Errorf("progress %v, want %v", s.Progress(), want)
	}
	return nil
}

func (s *slidingSubject) flush(commit int64) error { return s.Flush(commit, nil) }
func (s *slidingSubject) closing() bool            { return s.live.closing }
func (s *slidingSubject) over() bool               { return s.live.over }
func (s *slidingSubject) watermark() int64         { return s.live.watermark }
func (s *slidingSubject) progress() Progress       { return s.Progress() }
func (s *slidingSubject) core() *Writeback[string] { return &s.Writeback }
func (s *slidingSubject) save()                    { s.saved = s.live.clone() }
func (s *slidingSubject) revert()                  { s.live = s.saved.clone() }

func (m slidingModel) clone() slidingModel {
	m.rows = maps.Clone(m.rows)
	return m
}

func (s *slidingSubject) closed(key string, _ []byte, at Progress) bool {
	n := timeOffset(key)
	_, after := s.w.Ends(keys.DecodeTime(key[n:]))
	return s.w.ClosesAt(after) <= at.Closed || at.After != "" && orderKey(after, key[:n]) <= at.After
}

func (s *slidingSubject) verify() error {
	var keys, rows []string
	err := s.All(func(g *Times[string]) bool {
		for _, r := range g.Rows {
			keys, rows = append(keys, r.key), append(rows, formatRow(r))
		}
		return true
	})
	if err != nil {
		return err
	}
	return sameRows(keys, rows, describeAll(s.live.rows))
}

func (s *slidingSubject) expected() map[string]string                      { return describeAll(s.saved.rows) }
func (s *slidingSubject) checkAuxiliary(map[string][]byte, Progress) error { return nil }

func (s *slidingSubject) cached() (n int64) {
	for k, g := range s.keys {
		n += groupSize(k) + g.memoBytes
		for _, r := range g.Rows {
			n += int64(r.size)
		}
	}
	return n
}
