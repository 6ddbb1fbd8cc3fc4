package store

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/serde"
)

// bufferSubject drives a Buffer like a join operator and mirrors it in a map.
type bufferSubject struct {
	*Buffer[string]
	w           Wait
	live, saved bufferModel
	ops         int
}

type bufferModel struct {
	rows      map[string]modelRow // by row key
	watermark int64
	closedTo  int64
	closing   bool
	latest    int64 // deadline of the last row closed in the current pass
	over      bool  // a bounded run has ended
}

func newBufferSubject(w Wait) *bufferSubject {
	m := bufferModel{rows: map[string]modelRow{}, watermark: -40, closedTo: math.MinInt64, latest: math.MinInt64}
	s := &bufferSubject{w: w, live: m}
	s.save()
	return s
}

func (s *bufferSubject) kind() string { return JoinKind }

func (s *bufferSubject) open(p *Partition, log Changelog, at Progress) (err error) {
	s.live.over = false
	if s.Buffer, err = OpenBuffer(p, log, serde.String, s.w, at); err == nil {
		s.index.threshold = 3
	}
	return err
}

// of returns the row keys of a key and side, in order.
func (m *bufferModel) of(key string, side int) []string {
	return keysUnder(m.rows, string(binary.AppendUvarint(nil, uint64(len(key))))+key+string(rune(side)), 12)
}

func (s *bufferSubject) change(r *rand.Rand) error {
	s.ops++
	key, side := [...]string{"", "a", "aa", "\xff"}[r.IntN(4)], r.IntN(2)
	ms := s.live.watermark + r.Int64N(60) - 40
	if s.w.Apart {
		return s.add(r, key, side, ms)
	}
	g, err := s.Of([]byte(key))
	if err != nil {
		return err
	}
	for side, rows := range g.Rows {
		want := s.live.of(key, side)
		if len(rows) != len(want) {
			return fmt.Errorf("key %q has %d rows of side %d, want %d", key, len(rows), side, len(want))
		}
		for i, row := range rows {
			if row.key != want[i] || formatRow(row) != s.live.rows[want[i]].String() {
				return fmt.Errorf("row %d of %q is %s, want %s", i, key, formatRow(row), s.live.rows[want[i]])
			}
		}
	}
	late := s.w.closesAt(s.w.due(side, ms)) <= s.live.closedTo
	if s.ClosedAt(side, ms) != late {
		return fmt.Errorf("a row of side %d at %d is closed: %v, want %v", side, ms, !late, late)
	}
	switch rows := g.Rows[side]; {
	case len(rows) > 0 && r.IntN(3) == 0: // update a row, as a match does
		s.put(r, rows[r.IntN(len(rows))])
	case !late:
		row := s.Insert(g, side, ms)
		row.Time = ms
		s.put(r, row)
		if s.Key(row) != key || s.Side(row) != side || row.Start != ms {
			return fmt.Errorf("row %q is of %q, side %d, at %d", row.key, s.Key(row), s.Side(row), row.Start)
		}
	}
	return nil
}

// add adds a row in Wait.Apart mode.
func (s *bufferSubject) add(r *rand.Rand, key string, side int, ms int64) error {
	if s.ClosedAt(side, ms) {
		return nil
	}
	before := s.live.of(key, side)
	row, err := s.Add([]byte(key), side, ms)
	if err != nil {
		return err
	}
	if i, taken := slices.BinarySearch(before, row.key); taken || i < len(before) && s.live.rows[before[i]].start == ms {
		return fmt.Errorf("row %q does not sort after the existing rows with its timestamp", row.key)
	}
	row.Time = ms
	s.put(r, row)
	return nil
}

func (s *bufferSubject) put(r *rand.Rand, row *Row[string]) {
	row.Value, row.Headers = strconv.Itoa(s.ops), randomHeaders(r)
	s.Touch(row)
	s.live.rows[row.key] = modelRow{
		value: row.Value, headers: printHeaders(row.Headers), time: row.Start, start: row.Start, last: s.w.due(s.Side(row), row.Start),
	}
}

func (s *bufferSubject) advance(r *rand.Rand, to int64) error {
	if !s.live.closing {
		s.live.watermark = max(s.live.watermark, to)
	}
	due := s.live.due(s.w)
	limit, shown, n := 1+r.IntN(4), 0, 0
	more, err := s.Close(s.live.watermark, limit, func(row *Row[string]) (bool, error) {
		for n < len(due) && row.key != due[n] && s.w.Quiet[sideOf(due[n])] { // quiet rows may be skipped
			delete(s.live.rows, due[n])
			n++
		}
		if n == len(due) || shown == limit {
			return false, fmt.Errorf("Close visited row %d of %d (limit %d, %d shown): %s", n+1, len(due), limit, shown, formatRow(row))
		}
		want := s.live.rows[due[n]]
		if row.key != due[n] || formatRow(row) != want.String() {
			return false, fmt.Errorf("Close visited %q: %s, want %q: %s", row.key, formatRow(row), due[n], want)
		}
		delete(s.live.rows, due[n])
		s.live.latest = s.w.closesAt(row.Last)
		n++
		if emits := s.ops%3 > 0; emits {
			shown++
			return true, nil
		}
		return false, nil
	})
	if err != nil {
		return err
	}
	for !more && n < len(due) && s.w.Quiet[sideOf(due[n])] {
		delete(s.live.rows, due[n])
		n++
	}
	if n < len(due) && (!more || shown < limit) || more && n == len(due) && shown < limit {
		return fmt.Errorf("Close visited %d of %d rows, limit %d, more %v", n, len(due), limit, more)
	}
	if s.live.closing = more; more {
		return nil
	}
	return s.ended()
}

// due lists the rows to be closed, in order.
func (m *bufferModel) due(w Wait) (due []string) {
	for k, row := range m.rows {
		if w.closesAt(row.last) <= m.watermark {
			due = append(due, k)
		}
	}
	slices.SortFunc(due, func(a, b string) int {
		return int(m.rows[a].last-m.rows[b].last)*2 + map[bool]int{true: -1, false: 1}[a < b]
	})
	return due
}

// ended checks the state after a completed Close pass.
func (s *bufferSubject) ended() error {
	if s.live.watermark == math.MaxInt64 {
		s.live.closedTo = max(s.live.closedTo, s.live.latest)
		s.live.watermark, s.live.over = max(-40, s.live.closedTo), true
		if s.Deadline() != math.MaxInt64 {
			return fmt.Errorf("after the end of a bounded run the deadline is %d", s.Deadline())
		}
	} else {
		s.live.closedTo = max(s.live.closedTo, s.live.watermark)
	}
	s.live.latest = math.MinInt64
	if want := (Progress{s.live.closedTo, ""}); s.Progress() != want {
		return fmt.Errorf("progress %v, want %v", s.Progress(), want)
	}
	return nil
}

func (s *bufferSubject) flush(commit int64) error { return s.Flush(commit, nil) }
func (s *bufferSubject) closing() bool            { return s.live.closing }
func (s *bufferSubject) over() bool               { return s.live.over }
func (s *bufferSubject) watermark() int64         { return s.live.watermark }
func (s *bufferSubject) progress() Progress       { return s.Progress() }
func (s *bufferSubject) core() *Writeback[string] { return &s.Writeback }
func (s *bufferSubject) save()                    { s.saved = s.live.clone() }
func (s *bufferSubject) revert()                  { s.live = s.saved.clone() }

func (m bufferModel) clone() bufferModel {
	m.rows = maps.Clone(m.rows)
	return m
}

func (s *bufferSubject) closed(key string, _ []byte, at Progress) bool {
	due := s.w.due(sideOf(key), keys.DecodeTime(key[len(key)-12:]))
	return s.w.closesAt(due) <= at.Closed || orderKey(due, key) <= at.After
}

func (s *bufferSubject) verify() error {
	var keys, rows []string
	nearest := int64(math.MaxInt64)
	err := s.All(func(key string, r *Row[string]) bool {
		keys, rows = append(keys, r.key), append(rows, formatRow(r))
		nearest = min(nearest, s.w.closesAt(r.Last))
		return true
	})
	if err != nil {
		return err
	}
	if s.Deadline() > nearest {
		return fmt.Errorf("deadline %d, but a row closes at %d", s.Deadline(), nearest)
	}
	return sameRows(keys, rows, describeAll(s.live.rows))
}

func (s *bufferSubject) checkAuxiliary(map[string][]byte, Progress) error { return nil }
func (s *bufferSubject) expected() map[string]string                      { return describeAll(s.saved.rows) }

func (s *bufferSubject) cached() (n int64) {
	for k, g := range s.keys {
		n += groupSize(k)
		for _, r := range append(slices.Clone(g.Rows[0]), g.Rows[1]...) {
			n += int64(r.size)
		}
	}
	return n
}
