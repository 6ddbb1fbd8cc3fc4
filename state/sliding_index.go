package state

import "math"

// Why a window is due: it ends with a record, or begins after one.
const (
	withRecord = iota
	afterRecord
)

// A leading is how far the hints that lead to rows outside the cache have been
// followed.
type leading struct {
	some bool   // there may be such hints
	from string // none of them is less
}

// lower notes that a row has left the cache to which a hint leads.
func (l *leading) lower(hint string) {
	if !l.some || hint < l.from {
		l.some, l.from = true, hint
	}
}

// endOf is when the window ends that a hint leads to.
func (s *Sliding[V]) endOf(why int, hint string) int64 {
	with, after := s.window.Ends(fromSortable(hint))
	if why == withRecord {
		return with
	}
	return after
}

// hinted is a time before which no window ends that a hint leads to.
func (s *Sliding[V]) hinted(why int) int64 {
	if l := s.hints[why]; l.some {
		return s.endOf(why, l.from)
	}
	return never
}

// followHints loads the keys outside the cache that have a window which ends at
// last, and some of those that follow and close at the watermark too.
func (s *Sliding[V]) followHints(last, watermark int64) error {
	for why := range s.hints {
		for s.hinted(why) <= last && s.hints[why].some {
			if err := s.followSome(why, watermark); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Sliding[V]) followSome(why int, watermark int64) error {
	var found []string
	next := leading{}
	err := s.part.scan(indexKind, s.hints[why].from, "", func(k, _ []byte) (bool, error) {
		hint := string(k)
		if len(found) >= followAtOnce || s.window.ClosesAt(s.endOf(why, hint)) > watermark {
			next = leading{true, hint}
			return false, nil
		}
		found = append(found, hint)
		return true, nil
	})
	if err != nil {
		return err
	}
	s.hints[why] = next
	for _, hint := range found {
		key := hint[8:]
		if key = key[:timeAt(key)]; s.keys[key] != nil {
			continue
		}
		if _, err := s.read(key); err != nil {
			return err
		}
	}
	return nil
}

// dropClosed deletes the rows in Pebble that no open window needs, and finds the
// first hint of the others.
func (s *Sliding[V]) dropClosed() error {
	b := s.part.newBatch()
	err := s.part.scan(indexKind, "", "", func(k, _ []byte) (bool, error) {
		hint := string(k)
		if row := hint[8:]; !s.isClosed(s.endOf(afterRecord, hint), row[:timeAt(row)]) {
			s.hints[afterRecord] = leading{true, hint}
			return false, nil
		}
		if err := b.delete(indexKind, hint); err != nil {
			return false, err
		}
		return true, b.delete(rowKind, hint[8:])
	})
	if err != nil {
		return b.discard(err)
	}
	s.away.before = math.MinInt64
	if first := s.hints[afterRecord]; first.some {
		open := s.window.FirstOpen(s.closedTo)
		if s.lastKey != "" {
			open = s.last // of keys after that
		}
		s.hints[withRecord] = leading{true, max(first.from, sortable(open))}
		latest, _, err := s.part.last(indexKind)
		if err != nil {
			return b.discard(err)
		}
		s.away.before = s.window.ClosesAt(s.endOf(afterRecord, latest))
		if err := s.segments.open(s.part, s.waitOfRows(), s.away.before); err != nil {
			return b.discard(err)
		}
		s.fresh, s.left = s.enough, true
	}
	return b.commit(nil)
}

// writeHint adds the hint that leads to a row. While the row is in the cache,
// nobody need follow it.
func (s *Sliding[V]) writeHint(b *batch, r *Row[V]) error {
	s.fresh, s.left = s.fresh+1, true
	return b.set(indexKind, orderKey(r.Start, r.key), nil)
}

// trim deletes the hints of rows that were not needed any more at a commit up to
// which everything is in Pebble: the rows themselves are deleted there by then.
func (s *Sliding[V]) trim(b *batch, edge string) error {
	to := fromSortable(edge)
	empty := len(s.keys) == 0 && !s.hints[withRecord].some && !s.hints[afterRecord].some && to == s.closedTo // then, no row is needed
	if !s.left || s.fresh < s.enough && !empty || to <= s.trimmed {
		return nil
	}
	s.fresh, s.left = 0, !empty
	lo, hi := sortable(s.window.Needed(s.trimmed)), sortable(s.window.Needed(to))
	s.trimmed = to
	if lo >= hi {
		return nil
	}
	return b.deleteRange(indexKind, lo, hi)
}
