package store

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/serde"
)

// A Session is the state store for session windows. Rows are sorted by record key and session start time, so the
// sessions of one key are adjacent.
//
// A secondary index, sorted by session end time, finds the sessions that close next. The index may contain stale
// entries for sessions that have been extended or removed.
//
// A key with more than 64 open sessions keeps them all in memory, even beyond the cache budget. Evicting it would load them again for
// its next record.
type Session[V any] struct {
	Writeback[V]
	window windowdef.Session

	keys    map[string]*Sessions[V]
	peak    mapPeak        // of keys
	due     sessionHeap[V] // all cached sessions, by end
	dead    int            // approximate number of stale heap entries
	evicted keys.Filter    // keys that may have sessions in Pebble but not in the cache

	cursor indexCursor

	closedTo    int64
	closedBelow string // order keys below this were closed by completed Close passes
	lastClosed  string // order key of the last session closed by an unfinished Close pass, or empty

	deferred []*Row[V] // end of a bounded run: markers that came due after the last closed session
	index    indexTrimmer
	trimmed  string // index entries below this are deleted
}

// Sessions holds the open session windows of one key, ordered by start time. Only the operator that owns the store may
// modify Rows. It must fetch the Sessions again with [Session.Of] for every record.
type Sessions[V any] struct {
	Rows []*Row[V]

	key     string    // uvarint(len) ‖ key
	marker  *Row[V]   // records the end of the last closed session; nil once it is no longer needed
	removed []*Row[V] // tombstones not yet written to Pebble
	cached  bool
	recent  bool // accessed since the last eviction sweep
}

// OpenSession opens the state store for the session windows defined by w. p is the store partition, already restored
// from its changelog. log receives the store's changes, and value serializes its values. at records which windows had
// closed by the last commit; rows that only those windows needed are deleted.
func OpenSession[V any](p *Partition, log Changelog, value serde.Serde[V], w windowdef.Session, at Progress) (*Session[V], error) {
	s := &Session[V]{
		window: w, keys: map[string]*Sessions[V]{}, closedTo: at.Closed, lastClosed: at.After,
		index: indexTrimmer{threshold: defaultTrimThreshold},
	}
	if err := openWriteback(&s.Writeback, p, log, value); err != nil {
		return nil, err
	}
	s.closedBelow = openFrom(w, s.closedTo)
	s.wb.session = true
	s.wb.hooks = hooks{
		start:        func(k string) int64 { return keys.DecodeTime(k[max(0, len(k)-8):]) },
		deadline:     func(r *rowBase) int64 { return w.ClosesAt(r.Last) },
		onWrite:      s.writeIndexEntry,
		onDelete:     s.onDelete,
		closedBound:  s.closedBound,
		onCheckpoint: s.trimIndex,
	}
	p.view.enable(RowsBySession(w), s.Progress)
	return s, s.dropClosed()
}

// Of returns the open session windows of the encoded record key, loading them from disk if necessary. If the key has
// none, the result is empty but not nil.
func (s *Session[V]) Of(key []byte) (*Sessions[V], error) {
	s.wb.scratch = append(binary.AppendUvarint(s.wb.scratch[:0], uint64(len(key))), key...)
	return s.group(s.wb.scratch)
}

func (s *Session[V]) group(prefixed []byte) (*Sessions[V], error) {
	if g, ok := s.keys[string(prefixed)]; ok {
		g.recent = true
		return g, nil
	}
	if !s.evicted.MayContain(prefixed, s.closedTo) {
		return &Sessions[V]{key: string(prefixed)}, nil
	}
	return s.read(string(prefixed))
}

// read loads the sessions of an uncached key from Pebble.
func (s *Session[V]) read(key string) (*Sessions[V], error) {
	g := &Sessions[V]{key: key}
	// Keys are length-prefixed, so this prefix cannot match the rows of another key.
	err := s.wb.part.scan(rowKind, g.key, g.key+"\xff\xff\xff\xff\xff\xff\xff\xff\xff", func(k, v []byte) (bool, error) {
		if _, err := splitSession(string(k)); err != nil {
			return false, s.wb.part.fail("read sessions", err)
		}
		r, err := typedResult[V](s.wb.load(string(k), v))
		switch {
		case err != nil || s.isClosed(orderKey(r.Last, r.key)): // closed rows await deletion
		case baseOf(r).isMarker():
			s.cache(g)
			g.marker = r
			s.wb.bytes += int64(r.size)
			s.schedule(r)
		default:
			s.add(g, len(g.Rows), r)
		}
		return true, err
	})
	return g, err
}

// cache adds a key to the cache.
func (s *Session[V]) cache(g *Sessions[V]) {
	if !g.cached {
		g.cached, g.recent = true, true
		s.keys[g.key] = g
		s.wb.bytes += groupSize(g.key)
	}
}

// add puts a row into the cache.
func (s *Session[V]) add(g *Sessions[V], i int, r *Row[V]) {
	s.cache(g)
	g.Rows = slices.Insert(g.Rows, i, r)
	s.wb.bytes += int64(r.size)
	s.schedule(r)
}

// uncacheIfEmpty removes a key from the cache if it has no rows.
func (s *Session[V]) uncacheIfEmpty(g *Sessions[V]) {
	if g.cached && len(g.Rows) == 0 && len(g.removed) == 0 && g.marker == nil {
		g.cached = false
		delete(s.keys, g.key)
		s.wb.bytes -= groupSize(g.key)
	}
}

// Insert adds an empty session to g, the open sessions of one key, and returns its row. first and last are the
// timestamps of the session's first and last records, in Unix milliseconds. The caller must set the row's value and
// pass the row to Touch, so that it is saved.
func (s *Session[V]) Insert(g *Sessions[V], first, last int64) *Row[V] {
	k := string(keys.AppendTime([]byte(g.key), first))
	r := &Row[V]{Start: first, Last: last, Shown: Unshown, key: k, size: s.wb.sizes.estimate(k, nil)}
	i, _ := slices.BinarySearchFunc(g.Rows, first, func(r *Row[V], t int64) int { return cmp.Compare(r.Start, t) })
	s.add(g, i, r)
	return r
}

// Remove deletes session r from g, the open sessions of one key, for example after merging it into another session. If
// r was already written to the changelog, the next Flush writes a tombstone for it.
func (s *Session[V]) Remove(g *Sessions[V], r *Row[V]) {
	g.remove(r)
	s.noteStale()
	if r.queuePos == 0 && !r.status.has(written) {
		r.status |= dead
		s.wb.resize(baseOf(r), 0)
		s.uncacheIfEmpty(g)
		return
	}
	var zero V
	r.Value, r.Deleted = zero, true
	g.removed = append(g.removed, r)
	s.Touch(r)
}

// remove takes a session out of Rows.
func (g *Sessions[V]) remove(r *Row[V]) {
	i, _ := slices.BinarySearchFunc(g.Rows, r.Start, func(r *Row[V], t int64) int { return cmp.Compare(r.Start, t) })
	if i += slices.Index(g.Rows[i:], r); i == 0 && len(g.Rows) > largeKeyRows { // sessions close oldest first
		g.Rows[0] = nil
		g.Rows = g.Rows[1:]
	} else {
		g.Rows = slices.Delete(g.Rows, i, i+1)
	}
}

// onDelete is called when a tombstone is written to Pebble.
func (s *Session[V]) onDelete(_ *batch, r *rowBase) error {
	g := s.keys[r.key[:len(r.key)-8]]
	i := slices.Index(g.removed, typedRow[V](r))
	g.removed = slices.Delete(g.removed, i, i+1)
	s.uncacheIfEmpty(g)
	return nil
}

// Key returns the encoded record key of a session row.
func (s *Session[V]) Key(r *Row[V]) string {
	key, _ := splitSession(r.key)
	return key
}

// splitSession extracts the record key from a session's row key.
func splitSession(rowKey string) (string, error) {
	size, n := binary.Uvarint([]byte(rowKey[:min(len(rowKey), binary.MaxVarintLen64)]))
	if n <= 0 || len(rowKey) < n+8 || uint64(len(rowKey)-n-8) != size {
		return "", fmt.Errorf("malformed session row key %q", rowKey)
	}
	return rowKey[n : len(rowKey)-8], nil
}

// Evict removes keys that were not used recently from the cache until n bytes are freed, and returns the bytes freed.
// Rows with uncommitted changes are never evicted.
func (s *Session[V]) Evict(n int64) (int64, error) {
	e, before := s.wb.newEviction(), s.wb.bytes
	s.peak.observe(len(s.keys))
	defer shrinkMap(&s.keys, &s.peak)
	for round := range 2 {
		for _, g := range s.keys {
			if before-s.wb.bytes >= n {
				return before - s.wb.bytes, e.finish()
			}
			if g.recent { // a large key in use survives both rounds, because its next record would reload every session
				g.recent = round == 0 && len(g.Rows) > largeKeyRows
			} else if rows := g.all(); e.prepareAll(baseRows(rows)) {
				s.drop(g, rows)
			}
		}
	}
	return before - s.wb.bytes, e.finish()
}

// all returns the key's tombstones, sessions and marker.
func (g *Sessions[V]) all() []*Row[V] {
	rows := slices.Concat(g.removed, g.Rows) // tombstones first: a new session may reuse a removed row key
	if g.marker != nil {
		rows = append(rows, g.marker)
	}
	return rows
}

// drop evicts a key whose rows are all in Pebble.
func (s *Session[V]) drop(g *Sessions[V], rows []*Row[V]) {
	until := int64(math.MinInt64)
	for _, r := range rows {
		if !r.Deleted { // tombstones were removed when they were written
			until = max(until, s.window.ClosesAt(r.Last))
			s.dropRow(r)
		}
	}
	g.Rows, g.marker = nil, nil
	s.uncacheIfEmpty(g)
	s.evicted.Add(g.key, until, s.closedTo)
}

// dropRow evicts a row. The time index locates it again when it is due.
func (s *Session[V]) dropRow(r *Row[V]) {
	s.cursor.rewind(orderKey(r.Last, r.key))
	var zero V
	r.Value, r.Headers = zero, nil // the heap may reference the row for a long time
	r.status |= dead
	s.wb.resize(baseOf(r), 0)
	s.noteStale()
}

// All calls f for every open session in row key order until f returns false. Uncommitted changes are visible.
func (s *Session[V]) All(f func(key string, r *Row[V]) bool) error {
	var cached []*Row[V]
	for _, g := range s.keys {
		cached = append(cached, g.all()...)
	}
	sortByKey(baseRows(cached))
	return mergeRows(&s.Writeback, "", "", cached, func(r *Row[V]) (bool, error) {
		if baseOf(r).isMarker() || s.isClosed(orderKey(r.Last, r.key)) {
			return true, nil // a marker, or a row that awaits deletion
		}
		return f(s.Key(r), r), nil
	})
}
