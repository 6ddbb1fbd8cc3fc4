package store

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/store/joinfiles"
	"github.com/weirstream/weir/internal/store/joinlog"
)

// A joinCursor merges the rows of one key and time range from memory and from the files.
type joinCursor struct {
	cached []joinlog.Row
	next   int               // index in cached
	files  *joinfiles.Cursor // nil if the range has no evicted rows
	stored storedRow         // read from files and not yet returned, unless its key is empty

	copiedBytes int // see MarkMatched
}

// A storedRow is an encoded row with its key.
type storedRow struct {
	key   string
	value []byte
}

// Seek starts to iterate over the open rows of a side with timestamps in [lo, hi], by timestamp, then by arrival.
func (s *Join) Seek(side int, lo, hi int64) {
	c, d := &s.cursor, &s.sides[side]
	clear(c.cached)
	*c = joinCursor{cached: c.cached[:0]}
	if lo = max(lo, d.open.lo); lo > hi || !d.open.overlaps(lo, hi) {
		return
	}
	c.cached = d.rows.Find(c.cached, s.hash, s.prefix(), lo, hi)
	if d.evicted.overlaps(lo, hi) {
		// Later rows are in memory, although the files may have them too.
		c.files = s.files.logs[side].Seek(s.keyAt(side, lo, 0), min(hi, d.evicted.hi))
	}
}

// More reports whether Next may return another row.
func (s *Join) More() bool {
	c := &s.cursor
	return c.next < len(c.cached) || c.stored.key != "" || (c.files != nil && c.files.More())
}

// Next returns the next row after Seek, or nil at the end.
func (s *Join) Next() (*JoinRow, error) {
	c := &s.cursor
	if c.stored.key == "" && c.files != nil {
		key, value, err := c.files.Next()
		if err != nil {
			return nil, s.files.wrap(readJoinRows, err)
		}
		c.stored = storedRow{string(key), value}
	}
	hasCached := c.next < len(c.cached)
	if c.stored.key != "" {
		r, order := c.stored, -1
		if hasCached {
			order = strings.Compare(r.key, c.cached[c.next].Key())
		}
		if order <= 0 {
			c.stored = storedRow{}
		}
		if order < 0 {
			return s.yield(r.key, r.value)
		}
	}
	if !hasCached {
		return nil, nil
	}
	c.next++
	return s.yieldCached(c.cached[c.next-1])
}

// All calls f for every open row in row key order until f returns false.
func (s *Join) All(f func(*JoinRow) bool) error {
	var cached []storedRow
	for side := range s.sides {
		rows := &s.sides[side].rows
		for r, ok := rows.From(0); ok; r, ok = rows.From(r.ID() + 1) {
			if r.Has(joinlog.Superseded) || s.isClosed(r.Key()) {
				continue
			}
			encoded, err := s.encodingOf(r)
			if err != nil {
				return err
			}
			cached = append(cached, storedRow{r.Key(), encoded})
		}
	}
	slices.SortFunc(cached, func(a, b storedRow) int { return strings.Compare(a.key, b.key) })
	var failed error
	more := true
	visit := func(r storedRow) {
		if more && !s.isClosed(r.key) { // closed rows await deletion
			var row *JoinRow
			row, failed = s.yield(r.key, r.value)
			more = failed == nil && f(row)
		}
	}
	err := s.files.sorted(func(key string, value []byte) bool {
		for ; len(cached) > 0 && cached[0].key < key; cached = cached[1:] {
			visit(cached[0])
		}
		if len(cached) == 0 || cached[0].key != key {
			visit(storedRow{key, value})
		}
		return more
	})
	if err != nil {
		return err
	}
	for _, r := range cached {
		visit(r)
	}
	return failed
}
