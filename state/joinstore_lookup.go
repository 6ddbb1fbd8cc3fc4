package state

import (
	"bytes"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/storehooks"
	"github.com/weirstream/weir/state/internal/joinlog"
)

// A joinCursor merges the rows of one key and time range from memory and from Pebble.
type joinCursor struct {
	cached []joinlog.Row
	next   int         // index in cached
	stored []storedRow // read from Pebble and not yet returned
	lo, hi string      // row keys that remain to be read from Pebble; lo is empty if there are none
	side   int
	batch  []storedRow // backs stored
	values []byte      // backs the values in batch
}

// A storedRow is a row that was read from Pebble.
type storedRow struct {
	key   string
	value []byte
}

// joinLookups remembers recent Pebble reads for keys with few or no rows there, because records that match one old row
// tend to arrive together. It is a direct-mapped cache, indexed by hash.
type joinLookups struct {
	slots [256]joinLookup
	bytes int64
}

type joinLookup struct {
	prefix string      // empty if the slot is free
	rows   []storedRow // all open rows of the key in Pebble, unless large is set
	large  bool
	bytes  int64
}

const (
	maxLookupBytes   = 4 << 10 // per key
	storedRowBytes   = 64      // overhead of a storedRow
	joinLookupsBytes = 16 << 10
)

func (l *joinLookups) slot(hash uint64) *joinLookup { return &l.slots[hash%uint64(len(l.slots))] }

func (l *joinLookups) set(hash uint64, to joinLookup) {
	slot := l.slot(hash)
	l.bytes += to.bytes - slot.bytes
	*slot = to
}

func (l *joinLookups) size() int64 {
	if l == nil {
		return 0
	}
	return joinLookupsBytes + l.bytes
}

// Seek implements storehooks.JoinStore.
func (s *joinStore) Seek(side int, lo, hi int64) {
	c, d := &s.cursor, &s.sides[side]
	clear(c.cached)
	c.cached, c.next, c.stored, c.lo, c.side = c.cached[:0], 0, nil, "", side
	if lo = max(lo, d.open.lo); lo > hi || !d.open.overlaps(lo, hi) {
		return
	}
	c.cached = d.rows.Find(c.cached, s.hash, s.prefix(), lo, hi)
	if s.mayHaveEvicted(side, lo, hi) {
		// Later rows are in memory, although Pebble may have them too.
		c.lo, c.hi = s.keyRange(side, lo, min(hi, d.evicted.hi))
	}
}

// More implements storehooks.JoinStore.
func (s *joinStore) More() bool {
	c := &s.cursor
	return c.next < len(c.cached) || len(c.stored) > 0 || c.lo != ""
}

// Next implements storehooks.JoinStore.
func (s *joinStore) Next() (*storehooks.JoinRow, error) {
	c := &s.cursor
	if len(c.stored) == 0 && c.lo != "" {
		if err := s.readStored(); err != nil {
			return nil, err
		}
	}
	hasCached := c.next < len(c.cached)
	if len(c.stored) > 0 {
		r, order := c.stored[0], -1
		if hasCached {
			order = strings.Compare(r.key, c.cached[c.next].Key())
		}
		if order <= 0 {
			c.stored = c.stored[1:]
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

// readStored reads the cursor's next batch of rows from Pebble.
func (s *joinStore) readStored() error {
	c := &s.cursor
	known, err := s.lookUp(c.side)
	if err != nil {
		return err
	}
	clear(c.batch)
	c.batch, c.values = c.batch[:0], c.values[:0]
	lo := c.lo
	if c.lo = ""; !known.large {
		for _, r := range known.rows {
			if lo <= r.key && r.key < c.hi {
				c.batch = append(c.batch, r)
			}
		}
		c.stored = c.batch
		return nil
	}
	err = s.scanRows(lo, c.hi, func(key string, value []byte) bool {
		if len(c.batch) >= maxScanRows || len(c.values) >= maxScanBytes {
			c.lo = key
			return false
		}
		c.values = append(c.values, value...)
		c.batch = append(c.batch, storedRow{key, c.values[len(c.values)-len(value):]})
		return true
	})
	c.stored = c.batch
	return err
}

// lookUp returns the selected key's entry in the side's joinLookups, and reads it from Pebble if necessary.
func (s *joinStore) lookUp(side int) (*joinLookup, error) {
	d := &s.sides[side]
	if d.lookups == nil {
		d.lookups = &joinLookups{}
	}
	slot := d.lookups.slot(s.hash)
	if slot.prefix == s.prefix() {
		return slot, nil
	}
	found := joinLookup{prefix: string(s.key), bytes: int64(len(s.key))}
	lo, hi := s.keyRange(side, d.evicted.lo, d.evicted.hi)
	err := s.scanRows(lo, hi, func(key string, value []byte) bool {
		if found.bytes += int64(storedRowBytes + len(key) + len(value)); found.bytes > maxLookupBytes {
			found.rows, found.large, found.bytes = nil, true, int64(len(s.key))
			return false
		}
		found.rows = append(found.rows, storedRow{key, bytes.Clone(value)})
		return true
	})
	if err == nil {
		d.lookups.set(s.hash, found)
	}
	return slot, err
}

// scanRows calls f for the rows in Pebble with keys in [lo, hi) until f returns false. f must not retain value.
func (s *joinStore) scanRows(lo, hi string, f func(key string, value []byte) bool) error {
	return s.part.scan(rowKind, lo, hi, func(k, v []byte) (bool, error) {
		key := string(k)
		if _, _, err := splitBuffered(key); err != nil {
			return false, s.part.fail("read buffered join rows", err)
		}
		return f(key, v), nil
	})
}

// All implements storehooks.JoinStore.
func (s *joinStore) All(f func(*storehooks.JoinRow) bool) error {
	var cached []storedRow
	for side := range s.sides {
		rows := &s.sides[side].rows
		for r, ok := rows.From(0); ok; r, ok = rows.From(r.ID() + 1) {
			if !r.Has(joinlog.Superseded) {
				cached = append(cached, storedRow{r.Key(), r.Value()})
			}
		}
	}
	slices.SortFunc(cached, func(a, b storedRow) int { return strings.Compare(a.key, b.key) })
	var failed error
	more := true
	visit := func(r storedRow) {
		if more && !s.isClosed(r.key) { // closed rows await deletion
			var row *storehooks.JoinRow
			row, failed = s.yield(r.key, r.value)
			more = failed == nil && f(row)
		}
	}
	err := s.scanRows("", "", func(key string, value []byte) bool {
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
