package state

import (
	"fmt"
	"slices"
)

// A scan is a loop over rows of a piece. It reads some at a time, and remembers what
// those were that the loop changes: it sees all as they were when it began.
type scan struct {
	piece    Declared
	prefix   string // of all rows of the piece and key
	lo, hi   string // row keys: what is left is in [lo, hi)
	backward bool
	before   map[string]change
}

// An element is a row that a scan has found.
type element struct {
	rest string // what its key ends with
	cell cell
}

// The number of rows that a scan reads at a time grows from the first to the last of
// these, as long as they do not hold too many bytes.
const (
	firstRows, mostRows = 16, 512
	mostBytes           = 256 << 10
)

// changing notes what a row was before the present call changes it.
func (s *Pieces) changing(r *Row[cell], existed bool) {
	s.note(r, existed)
	for _, sc := range s.scans {
		if _, known := sc.before[r.key]; !known && sc.lo <= r.key && r.key < sc.hi {
			if sc.before == nil {
				sc.before = map[string]change{}
			}
			sc.before[r.key] = change{r, r.Value, r.Time, existed}
		}
	}
}

// A stretch is where row keys end with something from lo on and less than hi, or to
// their end if that is empty.
type stretch struct{ lo, hi string }

var whole = []stretch{{}}

// each calls f with what the row keys of the piece and the present key end with, and
// with what the rows hold, unless they have expired: one stretch after the other, each
// in the order of row keys or backward. It sees all as it was when it was called.
func (p *piece) each(d Declared, stretches []stretch, backward bool, f func(rest string, c cell) bool) {
	s, prefix := p.store, string(p.rowKey(""))
	var scans []*scan
	for _, at := range stretches {
		sc := &scan{piece: d, prefix: prefix, lo: prefix + at.lo, hi: prefix + at.hi, backward: backward}
		if at.hi == "" {
			sc.hi = successor(prefix)
		}
		if sc.lo < sc.hi {
			scans = append(scans, sc)
		}
	}
	s.scans = append(s.scans, scans...)
	defer s.ended(scans)
	for _, sc := range scans {
		if !p.run(sc, f) {
			return
		}
	}
}

// run goes through one scan, and returns false if f has.
func (p *piece) run(sc *scan, f func(rest string, c cell) bool) bool {
	for size := firstRows; ; size = min(2*size, mostRows) {
		p.rowKey("") // panics if the loop outlives the call
		found, more, err := p.store.some(sc, size)
		if err != nil {
			p.store.fail(err)
			return false
		}
		for _, e := range found {
			if !f(e.rest, e.cell) {
				return false
			}
		}
		if !more {
			return true
		}
	}
}

func (s *Pieces) ended(scans []*scan) {
	s.scans = slices.DeleteFunc(s.scans, func(sc *scan) bool { return slices.Contains(scans, sc) })
}

// some returns the next rows of a scan, and whether there may be more.
func (s *Pieces) some(sc *scan, size int) (found []element, more bool, err error) {
	p, bytes := sc.piece.base(), 0
	last := ""
	err = s.walk(sc, func(r *Row[cell], encoded int) (bool, error) {
		was := change{r, r.Value, r.Time, !r.Deleted}
		if before, changed := sc.before[r.key]; changed {
			was = before
		}
		if !was.existed || p.ttl > 0 && later(was.time, p.ttl) <= s.now {
			return true, nil
		}
		c, rest := was.value, r.key[len(sc.prefix):]
		if untyped, ok := c.(raw); ok {
			if c, err = sc.piece.decode(rest, []byte(untyped)); err != nil {
				return false, fmt.Errorf("decode the row of key %q: %w", r.key, err)
			}
		}
		found, last = append(found, element{rest, c}), r.key
		bytes += encoded
		more = len(found) >= size || bytes >= mostBytes
		return !more, nil
	})
	if sc.backward {
		sc.hi = last
	} else {
		sc.lo = last + "\x00"
	}
	return found, more, err
}

// walk calls f with the rows that are left for a scan, in its order, until it returns
// false: those in the cache, also if they are deleted, and those that only Pebble has,
// with how many bytes they take there. The latter are made for the call.
func (s *Pieces) walk(sc *scan, f func(r *Row[cell], encoded int) (bool, error)) error {
	next := s.groups[sc.prefix].within(sc.lo, sc.hi, sc.backward)
	cached, more := next(), true
	var err error
	show := func() bool {
		r := cached
		cached = next()
		more, err = f(r, 0)
		more = more && err == nil
		return more
	}
	if s.cold {
		failed := s.part.walk(rowKind, sc.lo, sc.hi, sc.backward, func(k, v []byte) (bool, error) {
			for cached != nil && cached.key != string(k) && (cached.key < string(k)) != sc.backward {
				if !show() {
					return false, err
				}
			}
			if cached != nil && cached.key == string(k) {
				show()
				return more, err
			}
			r, failed := s.load(string(k), v)
			if failed == nil {
				more, failed = f(r, len(v))
			}
			return more, failed
		})
		if failed != nil {
			return failed
		}
	}
	for more && cached != nil {
		show()
	}
	return err
}
