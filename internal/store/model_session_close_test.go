package store

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/internal/store/rowcodec"
	"github.com/weirstream/weir/serde"
)

func (s *sessionSubject) advance(r *rand.Rand, to int64) error {
	if !s.live.closing {
		s.live.watermark = max(s.live.watermark, to)
	}
	limit, n := 1+r.IntN(4), 0
	deferred := map[string]bool{}
	more, err := s.Close(s.live.watermark, limit, func(row *Row[string]) error {
		k := s.live.next(s.w, deferred)
		if n++; k == "" || n > limit {
			return fmt.Errorf("Close visited session %d (limit %d): %s, want %q", n, limit, formatRow(row), k)
		}
		if err := s.final(row, k); err != nil {
			return err
		}
		s.live.mark(s.w, k[:len(k)-8], row.Last, deferred)
		return nil
	})
	if err != nil {
		return err
	}
	if s.live.closing = more; more && n == limit {
		return nil
	}
	if k := s.live.next(s.w, deferred); k != "" || more {
		return fmt.Errorf("Close visited %d sessions, limit %d, more %v, but %q is due", n, limit, more, k)
	}
	return s.ended()
}

// ended checks the state after a completed Close pass.
func (s *sessionSubject) ended() error {
	if s.live.watermark == math.MaxInt64 {
		s.live.closedTo = max(s.live.closedTo, s.live.latest)
		s.live.watermark, s.live.over = max(-40, s.live.closedTo), true
		if s.Deadline() != math.MaxInt64 {
			return fmt.Errorf("after the end of a bounded run the deadline is %d", s.Deadline())
		}
		maps.DeleteFunc(s.live.markers, func(_ string, m marker) bool { return s.w.ClosesAt(m.due) <= s.live.closedTo })
	} else {
		s.live.closedTo = max(s.live.closedTo, s.live.watermark)
	}
	s.live.latest = math.MinInt64
	if want := (Progress{s.live.closedTo, ""}); s.Progress() != want {
		return fmt.Errorf("progress %v, want %v", s.Progress(), want)
	}
	return nil
}

// next returns the row key of the session to be closed next, if any is due,
// after closing the markers that are due before it.
func (m *sessionModel) next(w windowdef.Session, deferred map[string]bool) string {
	for {
		first, k, prefix := "", "", ""
		for rowKey, row := range m.rows {
			if o := orderKey(row.last, rowKey); w.ClosesAt(row.last) <= m.watermark && (first == "" || o < first) {
				first, k = o, rowKey
			}
		}
		for p, mark := range m.markers {
			o := orderKey(mark.due, p+keys.EncodeTime(math.MinInt64))
			if !deferred[p] && w.ClosesAt(mark.due) <= m.watermark && (first == "" || o < first) {
				first, k, prefix = o, "", p
			}
		}
		if prefix == "" {
			return k
		}
		m.markerDue(prefix, deferred)
	}
}

// markerDue keeps a marker while its key has open sessions.
func (m *sessionModel) markerDue(prefix string, deferred map[string]bool) {
	mark, open := m.markers[prefix], false
	for k, row := range m.rows {
		if k[:len(k)-8] == prefix {
			open = true
			mark.due = max(mark.due, row.last+1)
		}
	}
	switch {
	case open:
		m.markers[prefix] = mark
	case m.watermark == math.MaxInt64:
		deferred[prefix] = true
	default:
		delete(m.markers, prefix)
	}
}

// mark notes in the model that a session of a key has closed.
func (m *sessionModel) mark(w windowdef.Session, prefix string, last int64, deferred map[string]bool) {
	for p := range deferred {
		delete(m.markers, p)
		delete(deferred, p)
	}
	mark, ok := m.markers[prefix]
	if !ok {
		mark = marker{math.MinInt64, math.MinInt64}
	}
	m.markers[prefix] = marker{max(mark.end, last), max(mark.due, last+2*w.GapMs())}
}

// final handles a closing session as the operator does.
func (s *sessionSubject) final(row *Row[string], k string) error {
	if row.key != k || formatRow(row) != s.live.rows[k].String() {
		return fmt.Errorf("Close visited %q: %s, want %q: %s", row.key, formatRow(row), k, s.live.rows[k])
	}
	if s.IsDirty(row) {
		if err := s.update(row); err != nil {
			return err
		}
	}
	id := fmt.Sprintf("%q [%d,%d]", s.Key(row), row.Start, row.Last)
	if v, ok := s.live.emitted[id]; !ok || v != row.Value {
		return fmt.Errorf("final result of %s is %s, but the last update was %q (%v)", id, row.Value, v, ok)
	}
	delete(s.live.emitted, id)
	delete(s.live.rows, k)
	s.live.latest = s.w.ClosesAt(row.Last)
	return nil
}

// checkAuxiliary checks the committed markers.
func (s *sessionSubject) checkAuxiliary(rows map[string][]byte, at Progress) error {
	want := maps.Clone(s.saved.markers)
	for k, v := range rows {
		prefix := k[:len(k)-8]
		r := &Row[string]{Start: keys.DecodeTime(k[len(k)-8:])}
		if s.closed(k, v, at) || !baseOf(r).isMarker() {
			continue
		}
		err := decodeTyped(v, r, serde.String, new(rowcodec.HeaderCache))
		if err != nil || r.Time != want[prefix].end || r.Last != want[prefix].due {
			return fmt.Errorf("marker of %q: %d, until %d (%v), want %v", prefix, r.Time, r.Last, err, want[prefix])
		}
		delete(want, prefix)
	}
	for prefix, m := range want {
		if orderKey(m.due, prefix+keys.EncodeTime(math.MinInt64)) > at.After { // otherwise it is already closed
			return fmt.Errorf("marker of %q is missing: %v", prefix, m)
		}
	}
	return nil
}
