package store

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/store/keys"
)

// ClosedTo returns the watermark up to which all windows have been closed.
func (s *Sliding[V]) ClosedTo() int64 { return s.closedTo }

// isClosed reports whether the key's window ending at last is closed. It also accounts for an unfinished Close pass.
func (s *Sliding[V]) isClosed(last int64, key string) bool {
	return s.window.ClosesAt(last) <= s.closedTo || s.lastKey != "" && (last < s.last || last == s.last && key <= s.lastKey)
}

// lastClosedEnd returns the latest window end that is closed for a key.
func (s *Sliding[V]) lastClosedEnd(key string) int64 {
	done := s.window.FirstOpen(s.closedTo)
	if done > math.MinInt64 {
		done--
	}
	if s.lastKey == "" {
		return done
	}
	if key <= s.lastKey {
		return max(done, s.last)
	}
	return max(done, s.last-1)
}

// Deadline returns a lower bound for the watermark at which the next window closes, or MaxInt64 if none is open.
func (s *Sliding[V]) Deadline() int64 { return s.window.ClosesAt(s.nextEnd()) }

// nextEnd returns a lower bound for the end of the next open window.
func (s *Sliding[V]) nextEnd() int64 {
	last := s.due.next()
	for kind := range s.cursors {
		last = min(last, s.nextIndexedEnd(kind))
	}
	return last
}

// Progress returns how far the store has got in closing sliding windows. The result is saved with each commit, so that
// the store can resume from there after a restart.
func (s *Sliding[V]) Progress() Progress {
	if s.lastKey == "" {
		return Progress{Closed: s.closedTo}
	}
	return Progress{Closed: s.closedTo, After: keys.EncodeTime(s.last) + s.lastKey}
}

// In returns the key's rows whose timestamps fall within the current sliding window. Call it from the callback of
// [Sliding.Close] or [Sliding.Windows], which runs once per window.
func (g *Times[V]) In() []*Row[V] { return g.Rows[:g.past] }

// nextOf returns the end of a key's next window. Each row defines two windows: one that ends with it, unless the row
// was late for that window, and one that starts right after it.
func (s *Sliding[V]) nextOf(g *Times[V]) int64 {
	if len(g.Rows) == 0 {
		return never
	}
	next := s.lastWindowEnd(g.Rows[0].Start)
	for _, r := range g.Rows[g.past:] {
		if r.Start >= next {
			break
		}
		if r.Last == r.Start {
			return r.Start
		}
	}
	return next
}

// advanceKey moves a key to the window ending at last. It removes and returns the rows that precede that window.
func (s *Sliding[V]) advanceKey(g *Times[V], last int64) []*Row[V] {
	g.done = last
	for g.past < len(g.Rows) && g.Rows[g.past].Start <= last {
		g.past++
	}
	n := 0
	for n < g.past && s.lastWindowEnd(g.Rows[n].Start) <= last {
		n++
	}
	old := g.Rows[:n]
	g.New = slices.ContainsFunc(old, isNew[V])
	g.Rows, g.past, g.Gone = g.Rows[n:], g.past-n, g.Gone+n
	return old
}

// isNew reports whether a row was created since the last flush.
func isNew[V any](r *Row[V]) bool { return r.queuePos == 0 && !r.status.has(written) }

// Windows takes the rows of one record key and calls f for each of that key's open sliding windows, ordered by end
// time, until f returns false.
//
// Within f, last is the window's end in Unix milliseconds, and g.In() returns the rows in the window. f must not retain
// g.
func (s *Sliding[V]) Windows(of *Times[V], f func(g *Times[V], last int64) bool) {
	g := *of
	g.Memo, g.cached = nil, false
	for last := s.nextOf(&g); last != never; last = s.nextOf(&g) {
		s.advanceKey(&g, last)
		if g.past > 0 && !f(&g, last) {
			return
		}
	}
}

// An expiredRow is a row that precedes all open windows.
type expiredRow[V any] struct {
	g   *Times[V]
	row *Row[V]
}

// Close calls visit for every window that closes at or before the watermark, ordered by end, then by key, and removes
// rows that are no longer needed. visit reports whether the window was non-empty. After limit non-empty windows Close
// returns true, and must be called again before any other change to the store.
func (s *Sliding[V]) Close(watermark int64, limit int, visit func(g *Times[V], last int64) (bool, error)) (bool, error) {
	for {
		last := s.nextEnd()
		if last == never || s.window.ClosesAt(last) > watermark {
			break
		}
		if limit <= 0 {
			return true, nil
		}
		if err := s.loadDue(last, watermark); err != nil {
			return false, err
		}
		if s.due.next() != last { // the index entries were stale
			continue
		}
		n, err := s.closeAt(last, limit, watermark == math.MaxInt64, visit)
		if err != nil {
			return false, err
		}
		limit -= n
	}
	if watermark == math.MaxInt64 { // end of a bounded run: advance only to where the last window closed
		s.reinstateExpired()
		watermark = s.closedTo
		if s.lastKey != "" {
			watermark = s.window.ClosesAt(s.last)
		}
	}
	s.closedTo, s.lastKey = max(s.closedTo, watermark), ""
	return false, nil
}

// closeAt closes up to limit windows that end at last. At the end of a bounded run, expired rows are kept until a later
// window closes, because the next run may need them.
func (s *Sliding[V]) closeAt(last int64, limit int, ending bool, visit func(*Times[V], int64) (bool, error)) (n int, err error) {
	for n < limit {
		g := s.due.take(last)
		if g == nil {
			break
		}
		s.use(g)
		old, nonEmpty := s.advanceKey(g, last), false
		if s.wb.closing = true; g.past > 0 {
			if nonEmpty, err = visit(g, last); err != nil {
				return n, err
			}
		}
		for _, r := range old {
			s.expired = append(s.expired, expiredRow[V]{g, r})
		}
		clear(old)
		if nonEmpty {
			n++
		}
		if nonEmpty || !ending {
			s.last, s.lastKey = last, g.key
			s.removeExpired()
		}
		s.due.schedule(g, s.nextOf(g))
	}
	return n, nil
}

// removeExpired removes expired rows from the cache and schedules their deletion from Pebble for after the commit.
func (s *Sliding[V]) removeExpired() {
	for _, p := range s.expired {
		s.wb.forget(baseOf(p.row))
		if p.g.partial { // withValue may refer to the row for a long time
			var none V
			p.row.Value = none
		}
		if p.row.status.has(written) {
			s.wb.closedKeys = append(s.wb.closedKeys, p.row.key)
		}
		s.uncacheIfEmpty(p.g)
	}
	clear(s.expired)
	s.expired = s.expired[:0]
}

// reinstateExpired returns expired rows to their keys, for the next run.
func (s *Sliding[V]) reinstateExpired() {
	for _, p := range slices.Backward(s.expired) {
		p.g.Rows, p.g.past, p.g.Gone = slices.Insert(p.g.Rows, 0, p.row), p.g.past+1, p.g.Gone-1
	}
	clear(s.expired)
	s.expired = s.expired[:0]
}
