package store

import (
	"fmt"
	"slices"
)

// Evicting a key with many rows would reload all of them for its next record or window. While such a key is in use, only
// the values of its rows are evicted, and they are read back one at a time.

const (
	// largeKeyRows is the number of rows above which a key in use is not evicted as a whole.
	largeKeyRows = 64
	// maxReloadBytes limits the values that reads put back into the cache in one commit interval.
	maxReloadBytes = 1 << 20
)

// valueEviction is the part of a Sliding store that evicts values.
type valueEviction struct {
	uses     int64 // number of records and windows processed
	evictAt  int64 // uses at the last Evict
	reloaded int64 // bytes put back into the cache by reads since reloadAt
	reloadAt int64 // a commit number
}

// use records that a record or window needs the key.
func (s *Sliding[V]) use(g *Times[V]) {
	s.values.uses++
	g.usedAt = s.values.uses
}

// staysCached reports whether a key is large, and was used since the last eviction or so recently that reloading it
// would cost far more than the work done since.
func (s *Sliding[V]) staysCached(g *Times[V]) bool {
	n := int64(len(g.Rows))
	return n > largeKeyRows && (g.usedAt > s.values.evictAt || s.values.uses-g.usedAt < n/16)
}

// noteValue records that a row of a key has its value in memory.
func (g *Times[V]) noteValue(r *Row[V]) {
	if !g.partial {
		return
	}
	if len(g.withValue) > 2*len(g.Rows) {
		g.withValue = slices.DeleteFunc(g.withValue, func(r *Row[V]) bool { return r.status.has(dead) })
	}
	g.withValue = append(g.withValue, r)
}

// dropValues evicts the values of a key's rows, oldest first, until the cache has shrunk to target bytes.
func (s *Sliding[V]) dropValues(e *eviction, g *Times[V], target int64) {
	if s.wb.sizes.heapFactor == 0 { // the values are part of the rows
		return
	}
	if !g.partial {
		g.partial, g.withValue = true, slices.Clone(g.Rows)
	}
	for len(g.withValue) > 0 && s.wb.bytes > target {
		if r := g.withValue[0]; !r.status.has(dead) {
			if !e.prepare(baseOf(r)) {
				return
			}
			g.rowSize = r.size
			s.wb.resize(baseOf(r), s.withoutValue(r))
		}
		g.withValue[0] = nil
		g.withValue = g.withValue[1:]
	}
}

// withoutValue drops the value of a row that is up to date in Pebble, and returns the row's new size.
func (s *Sliding[V]) withoutValue(r *Row[V]) int32 {
	var none V
	r.Value, r.status = none, r.status|valueEvicted
	size := s.wb.sizes.row + len(r.key)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return int32(min(size, int(r.size)))
}

// loadRow decodes a row of a key that is being loaded. Only the first rows of a large key get their values.
func (s *Sliding[V]) loadRow(g *Times[V], key string, encoded []byte) (*Row[V], error) {
	if s.wb.sizes.heapFactor == 0 || len(g.Rows) < largeKeyRows {
		return typedResult[V](s.wb.load(key, encoded))
	}
	if !g.partial {
		g.partial, g.withValue = true, slices.Clone(g.Rows)
	}
	r := &Row[V]{key: key, Start: s.wb.hooks.start(key), status: written, size: s.wb.sizes.estimate(key, encoded)}
	if err := decodeRow(encoded, baseOf(r), nil, &s.wb.headers); err != nil {
		return nil, s.wb.part.undecodable(key, err)
	}
	g.rowSize, r.size = r.size, s.withoutValue(r)
	return r, nil
}

// fetch reads a row with an evicted value from Pebble.
func (s *Sliding[V]) fetch(r *Row[V]) (stored *Row[V], err error) {
	found, err := s.wb.part.get(r.key, func(encoded []byte) (err error) {
		stored, err = typedResult[V](s.wb.load(r.key, encoded))
		return err
	})
	if err == nil && !found {
		err = s.wb.part.fail("read a row", fmt.Errorf("the evicted sliding window row %q is missing from the local database; "+
			"delete the state directory to restore it from the changelog", r.key))
	}
	return stored, err
}

// ReadValue returns the value of a row, which may have been evicted. The caller must not change it.
func (s *Sliding[V]) ReadValue(r *Row[V]) (v V, err error) {
	if !r.status.has(valueEvicted) {
		return r.Value, nil
	}
	stored, err := s.fetch(r)
	if err != nil {
		return v, err
	}
	if s.values.reloadAt != s.wb.committed {
		s.values.reloadAt, s.values.reloaded = s.wb.committed, 0
	}
	if s.values.reloaded < maxReloadBytes {
		s.values.reloaded += int64(stored.size)
		s.restoreValue(r, stored)
	}
	return stored.Value, nil
}

// LoadValue makes the Value field of a row valid until the next eviction.
func (s *Sliding[V]) LoadValue(r *Row[V]) error {
	if !r.status.has(valueEvicted) {
		return nil
	}
	stored, err := s.fetch(r)
	if err == nil {
		s.restoreValue(r, stored)
	}
	return err
}

func (s *Sliding[V]) restoreValue(r, stored *Row[V]) {
	r.Value, r.status = stored.Value, r.status&^valueEvicted
	s.wb.resize(baseOf(r), stored.size)
	s.keys[r.key[:timeOffset(r.key)]].noteValue(r)
}
