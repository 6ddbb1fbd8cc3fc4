package store

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/store/keys"
)

// A scan iterates over the rows of a variable in batches. It saves the previous state of rows that the loop changes,
// and so sees a snapshot.
type scan struct {
	variable Declared
	prefix   string // shared by all rows of the variable and record key
	lo, hi   string // remaining row keys: [lo, hi)
	backward bool
	before   map[string]undoEntry

	onlyCached bool // the rows in Pebble were hidden when the scan began; see clearedCollections
}

// newScan returns a scan of all rows of a variable for the current key.
func newScan(d Declared) scan {
	prefix := string(d.base().rowKey(""))
	return scan{variable: d, prefix: prefix, lo: prefix, hi: keys.PrefixEnd(prefix), onlyCached: d.base().store.kv.cleared[prefix] != nil}
}

// An element is a row returned by a scan.
type element struct {
	suffix string // row key after the scan's prefix
	cell   cell
}

// A scan's batch size doubles from minScanRows to maxScanRows, subject to maxScanBytes.
const (
	minScanRows, maxScanRows = 16, 512
	maxScanBytes             = 256 << 10
)

// beforeChange saves the current state of a row for rollback and for scans in progress.
func (s *Pieces) beforeChange(r *Row[cell], existed bool) {
	s.logUndo(r, existed)
	for _, sc := range s.scans {
		sc.beforeChange(r, existed)
	}
}

func (sc *scan) beforeChange(r *Row[cell], existed bool) {
	if _, known := sc.before[r.key]; !known && sc.lo <= r.key && r.key < sc.hi {
		if sc.before == nil {
			sc.before = map[string]undoEntry{}
		}
		sc.before[r.key] = undoEntry{r, r.Value, r.Time, existed}
	}
}

// A suffixRange is the range [lo, hi) of row key suffixes. An empty hi is unbounded.
type suffixRange struct{ lo, hi string }

var fullRange = []suffixRange{{}}

// each calls f with the suffix and value of the variable's unexpired rows for the current key. It scans the ranges in
// the given order, each ascending or backward, from a snapshot.
func (p *variable) each(d Declared, ranges []suffixRange, backward bool, f func(suffix string, c cell) bool) {
	s, whole := p.store, newScan(d)
	var scans []*scan
	for _, at := range ranges {
		sc := new(whole)
		sc.lo, sc.backward = sc.prefix+at.lo, backward
		if at.hi != "" {
			sc.hi = sc.prefix + at.hi
		}
		if sc.lo < sc.hi {
			scans = append(scans, sc)
		}
	}
	s.scans = append(s.scans, scans...)
	defer s.unregister(scans)
	for _, sc := range scans {
		if !p.run(sc, f) {
			return
		}
	}
}

// run executes one scan and reports whether it reached the end.
func (p *variable) run(sc *scan, f func(suffix string, c cell) bool) bool {
	for size := minScanRows; ; size = min(2*size, maxScanRows) {
		p.rowKey("") // panics if the loop outlives the call
		found, more, err := p.store.nextBatch(sc, size)
		if err != nil {
			p.store.fail(err)
			return false
		}
		for _, e := range found {
			if !f(e.suffix, e.cell) {
				return false
			}
		}
		if !more {
			return true
		}
	}
}

func (s *Pieces) unregister(scans []*scan) {
	s.scans = slices.DeleteFunc(s.scans, func(sc *scan) bool { return slices.Contains(scans, sc) })
}

// nextBatch returns the next rows of a scan and whether there may be more.
func (s *Pieces) nextBatch(sc *scan, size int) (found []element, more bool, err error) {
	p, bytes := sc.variable.base(), 0
	last := ""
	err = s.walk(sc, func(r *Row[cell], encoded int) (bool, error) {
		was := undoEntry{r, r.Value, r.Time, !r.Deleted}
		if before, changed := sc.before[r.key]; changed {
			was = before
		}
		if !was.existed || p.ttl > 0 && saturatingAdd(was.time, p.ttl) <= s.now {
			return true, nil
		}
		c, suffix := was.value, r.key[len(sc.prefix):]
		if untyped, ok := c.(rawCell); ok {
			if c, err = sc.variable.decode(suffix, []byte(untyped)); err != nil {
				return false, fmt.Errorf("cannot decode the processor state stored under key %q: %w", r.key, err)
			}
		}
		found, last = append(found, element{suffix, c}), r.key
		bytes += encoded
		more = len(found) >= size || bytes >= maxScanBytes
		return !more, nil
	})
	if sc.backward {
		sc.hi = last
	} else {
		sc.lo = last + "\x00"
	}
	return found, more, err
}

// walk calls f for the remaining rows of a scan, in scan order, until f returns false. It merges cached rows, including
// tombstones, with rows from Pebble. The latter are passed with their encoded size and are not added to the cache.
func (s *Pieces) walk(sc *scan, f func(r *Row[cell], encoded int) (bool, error)) error {
	next := s.groups[sc.prefix].within(sc.lo, sc.hi, sc.backward)
	cached, more := next(), true
	var err error
	emit := func() bool {
		r := cached
		cached = next()
		s.kv.reuse.use(r, s.kv.committed)
		more, err = f(typedRow[cell](r), 0)
		more = more && err == nil
		return more
	}
	if s.kv.cold && !sc.onlyCached {
		failed := s.wb.part.walk(rowKind, sc.lo, sc.hi, sc.backward, func(k, v []byte) (bool, error) {
			for cached != nil && cached.key != string(k) && (cached.key < string(k)) != sc.backward {
				if !emit() {
					return false, err
				}
			}
			if cached != nil && cached.key == string(k) {
				emit()
				return more, err
			}
			r, failed := typedResult[cell](s.wb.load(string(k), v))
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
		emit()
	}
	return err
}
