package store

import (
	"math"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/store/keys"
)

// A record that would merge with a closed session is late, even if a session of its own would still be open. To detect
// this, each key keeps a marker row with Start == MinInt64. The marker's Time is the end of the last closed session.
// Its Last is chosen so that it closes, like a session, once no on-time record can merge with that session or open an
// adjacent one.

// isMarker reports whether a session store's row is a marker.
func (r *rowBase) isMarker() bool { return r.Start == math.MinInt64 }

// Reaches reports whether a record is too late to aggregate because a session of its key has already closed. This is
// the case unless the record follows that session's end by more than the inactivity gap. g holds the sessions of the
// record's key, and ms is the record's timestamp in Unix milliseconds.
func (s *Session[V]) Reaches(g *Sessions[V], ms int64) bool {
	return g.marker != nil && (ms <= g.marker.Time || s.window.Touches(g.marker.Time, g.marker.Time, ms))
}

// updateMarker records a closed session in its key's marker.
func (s *Session[V]) updateMarker(closed *Row[V]) {
	prefix := closed.key[:len(closed.key)-8]
	g := s.keys[prefix]
	if g == nil {
		g = &Sessions[V]{key: prefix}
	}
	s.cache(g)
	if g.marker == nil {
		k := prefix + keys.EncodeTime(math.MinInt64)
		g.marker = &Row[V]{Start: math.MinInt64, Time: closed.Last, Shown: Unshown, key: k, size: s.wb.sizes.estimate(k, nil)}
		g.marker.Last = markerEnd(s.window, closed.Last)
		s.wb.bytes += int64(g.marker.size)
		s.schedule(g.marker)
	}
	m := g.marker
	m.Time, m.Last = max(m.Time, closed.Last), max(m.Last, markerEnd(s.window, closed.Last))
	s.Touch(m)
}

// markerEnd returns the latest end of a session opened next to one that ended at last: two gaps later.
func markerEnd(w windowdef.Session, last int64) int64 {
	if gap := w.GapMs(); last <= math.MaxInt64-2*gap {
		return last + 2*gap
	}
	return math.MaxInt64
}

// closeMarker removes a due marker. At the end of a bounded run, markers after the last session are kept: the committed
// watermark stays before their deadline, and the next run needs them.
func (s *Session[V]) closeMarker(m *Row[V], watermark int64) {
	switch {
	case s.extendMarker(m):
	case watermark == math.MaxInt64:
		s.deferred = append(s.deferred, m)
	default:
		s.lastClosed, s.wb.closing = orderKey(m.Last, m.key), true
		s.forget(m)
	}
}

// extendMarker postpones a due marker while the key has open sessions, which could still grow toward the closed one. It
// reports whether it did.
func (s *Session[V]) extendMarker(m *Row[V]) bool {
	g := s.keys[m.key[:len(m.key)-8]]
	if len(g.Rows) == 0 || m.Last == math.MaxInt64 {
		return false
	}
	for _, r := range g.Rows {
		m.Last = max(m.Last, r.Last+1) // just after that session, whose closing updates the marker again
	}
	s.schedule(m)
	s.Touch(m)
	return true
}
