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

// A Sliding is the state store for sliding window aggregations. It keeps one row per record key and timestamp, and
// computes each window from those rows when the window closes. On disk, the rows of a key are adjacent, and an index by
// timestamp finds the rows of the windows that close next.
//
// A record can be too late for a window that a slower input partition still holds open. To exclude the record from that
// window, the store gives it a separate row, tagged with the end time of the first window that it counts toward.
//
// A key with many rows keeps about 200 bytes per distinct timestamp in memory, and one partial aggregate per 256 rows, even beyond the
// cache budget. Evicting it would load its rows again for its next record.
//
// Each row is read about three times in all, whatever the size of the window. These cases cost more:
//
//   - A late record makes the operator merge the rows after it again.
//   - If the aggregate has no merge function, each result is computed from all records of its window.
//   - The same holds for a window that excludes a record which was late only by the watermark of a faster input partition.
//   - With Updates, each commit steps through the open windows of a changed key, without reading their values.
type Sliding[V any] struct {
	Writeback[V]
	window windowdef.Slide

	keys    map[string]*Times[V]
	peak    mapPeak // of keys
	rowKeys keys.Arena
	due     windowSchedule[V] // all cached keys, by next window end
	evicted keys.Filter       // keys that may have rows in Pebble but not in the cache
	cursors [2]indexCursor    // time index positions, for withRecord and afterRecord windows

	closedTo int64
	last     int64  // end of the last window closed by an unfinished Close pass
	lastKey  string // length-prefixed key of that window; empty if no pass is unfinished
	expired  []expiredRow[V]
	values   valueEviction

	index   indexTrimmer
	trimmed int64 // watermark up to which the index has been trimmed
}

// Times holds the rows of one record key in a sliding window store, ordered by timestamp.
type Times[V any] struct {
	// Rows are ordered by timestamp. A row's Last is the end of the first window that may include it. Only the owning
	// operator may modify them, and it must call Of again for every record.
	Rows []*Row[V]
	Gone int   // number of rows removed from the front
	Lack int64 // windows that end before this time exclude some late rows
	New  bool  // the current window starts right after a row that was never flushed, so it is new

	Memo    any  // operator data, kept while the key is cached
	Changed bool // for use by the operator

	key       string // uvarint(len) ‖ key
	done      int64  // windows that end at this time or before are closed
	past      int    // number of rows with timestamps <= done
	next      int64  // scheduled end of the next window, or never
	following int64  // a second, later entry in the schedule, or never
	latest    int64  // time of the last row
	inline    [1]*Row[V]
	memoBytes int64 // estimated size of Memo
	cached    bool
	recent    bool // accessed since the last eviction sweep

	partial   bool      // some values may be evicted
	rowSize   int32     // if partial: the size of a row with its value
	withValue []*Row[V] // if partial: the rows whose values are in memory, and some dead ones
	usedAt    int64     // valueEviction.uses at the last record or window
}

// never is the window end that means "no window".
const never = math.MaxInt64

// SlidingKind is the value of Descriptor.Kind for the state store of a sliding window aggregation.
const SlidingKind = "sliding"

// OpenSliding opens the state store for the sliding windows defined by w. p is the store partition, already restored
// from its changelog. log receives the store's changes, and value serializes its values. at records which windows had
// closed by the last commit; rows that only those windows needed are deleted.
func OpenSliding[V any](p *Partition, log Changelog, value serde.Serde[V], w windowdef.Slide, at Progress) (*Sliding[V], error) {
	s := &Sliding[V]{
		window: w, keys: map[string]*Times[V]{}, due: newWindowSchedule[V](),
		closedTo: at.Closed, index: indexTrimmer{threshold: defaultTrimThreshold}, trimmed: math.MinInt64,
	}
	if err := openWriteback(&s.Writeback, p, log, value); err != nil {
		return nil, err
	}
	if last, ok := at.Time(); ok {
		s.last, s.lastKey = last, at.After[8:]
	}
	s.wb.hooks = hooks{
		start:        func(k string) int64 { return keys.DecodeTime(k[timeOffset(k):]) },
		deadline:     func(r *rowBase) int64 { return w.ClosesAt(s.lastWindowEnd(r.Start)) },
		onWrite:      s.writeIndexEntry,
		closedBound:  func() string { return keys.EncodeTime(s.closedTo) },
		onCheckpoint: s.trimIndex,
		split:        s.splitRow,
	}
	return s, s.dropClosed()
}

// timeOffset returns the offset of the timestamp in a row key, or len(rowKey) if the key is malformed.
func timeOffset(rowKey string) int {
	size, n := binary.Uvarint([]byte(rowKey[:min(len(rowKey), binary.MaxVarintLen64)]))
	rest := uint64(len(rowKey) - n)
	if n <= 0 || size > rest || rest-size != 8 && rest-size != 16 && rest-size != continuedKeyBytes {
		return len(rowKey)
	}
	return n + int(size)
}

// lastWindowEnd returns the end of the last window that a row at ms defines: the one that starts right after it.
func (s *Sliding[V]) lastWindowEnd(ms int64) int64 {
	_, after := s.window.Ends(ms)
	return after
}

// Of returns the rows of key, loading them from Pebble if necessary.
func (s *Sliding[V]) Of(key []byte) (*Times[V], error) {
	s.wb.scratch = append(binary.AppendUvarint(s.wb.scratch[:0], uint64(len(key))), key...)
	if g, ok := s.keys[string(s.wb.scratch)]; ok {
		g.recent = true
		s.use(g)
		return g, nil
	}
	if !s.evicted.MayContain(s.wb.scratch, s.closedTo) {
		return s.newGroup(string(s.wb.scratch)), nil
	}
	return s.read(string(s.wb.scratch))
}

// newGroup returns an empty, uncached Times.
func (s *Sliding[V]) newGroup(key string) *Times[V] {
	g := &Times[V]{key: key, done: s.lastClosedEnd(key), next: never, following: never, latest: math.MinInt64, Lack: math.MinInt64}
	s.use(g)
	return g
}

// read loads the rows of an uncached key from Pebble.
func (s *Sliding[V]) read(key string) (*Times[V], error) {
	g := s.newGroup(key)
	// Keys are length-prefixed, so this prefix cannot match the rows of another key.
	err := s.wb.part.scan(rowKind, key, key+"\xff\xff\xff\xff\xff\xff\xff\xff\xff", func(k, v []byte) (bool, error) {
		r, err := s.loadRow(g, string(k), v)
		if err != nil {
			return false, err
		}
		if !s.parseFirstWindow(r) {
			return false, s.wb.part.fail("read rows", fmt.Errorf("malformed sliding window row key %q", k))
		}
		if !s.isClosed(s.lastWindowEnd(r.Start), key) { // closed rows await deletion
			s.add(g, len(g.Rows), r)
		}
		return true, nil
	})
	s.due.schedule(g, s.nextOf(g))
	return g, err
}

// parseFirstWindow sets r.Last from the row key, and reports whether the key is well formed.
func (s *Sliding[V]) parseFirstWindow(r *Row[V]) bool {
	n := timeOffset(r.key)
	if r.Last = r.Start; len(r.key) >= n+16 {
		r.Last = keys.DecodeTime(r.key[n+8:])
	}
	return n < len(r.key)
}

// add puts a row into the cache.
func (s *Sliding[V]) add(g *Times[V], i int, r *Row[V]) {
	if !g.cached {
		g.cached, g.recent = true, true
		s.keys[g.key] = g
		s.wb.bytes += groupSize(g.key)
	}
	if g.Rows == nil {
		g.Rows = g.inline[:0]
	}
	g.Rows = slices.Insert(g.Rows, i, r)
	if !r.status.has(valueEvicted) {
		g.noteValue(r)
	}
	g.latest = max(g.latest, r.Start)
	s.wb.bytes += int64(r.size)
	if r.Start <= g.done {
		g.past++
	}
	if r.Last > r.Start {
		g.Lack = max(g.Lack, r.Last)
	}
}

// uncacheIfEmpty removes a key from the cache if it has no rows.
func (s *Sliding[V]) uncacheIfEmpty(g *Times[V]) {
	if g.cached && len(g.Rows) == 0 {
		s.Weigh(g, 0)
		g.cached, g.Memo, g.partial, g.withValue = false, nil, false, nil
		delete(s.keys, g.key)
		s.wb.bytes -= groupSize(g.key)
	}
}

// Weigh charges g.Memo, the data that the aggregation operator caches for one record key, to the store's memory usage.
// rows is the size of that data, measured in store rows. Call Weigh when the size changes.
func (s *Sliding[V]) Weigh(g *Times[V], rows int) {
	if !g.cached { // a temporary copy
		return
	}
	weight := int64(0)
	if rows > 0 {
		weight = int64(rows) * int64(max(g.Rows[0].size, g.rowSize))
	}
	s.wb.bytes += weight - g.memoBytes
	g.memoBytes = weight
}

// Find returns the existing row into which a record should be aggregated, or nil if the caller must create one with
// [Sliding.Insert]. g holds the rows of the record's key. The other arguments are times in Unix milliseconds:
//
//   - ms is the record's timestamp.
//   - from is the end of the first window that may include the record.
//   - open is the end of the earliest open window, and acts as a lower bound on from.
func (s *Sliding[V]) Find(g *Times[V], ms, from, open int64) *Row[V] {
	i := len(g.Rows)
	if i == 0 || g.latest < ms {
		return nil
	}
	for i = search(g.Rows, ms, math.MaxInt64); i > 0 && g.Rows[i-1].Start == ms; i-- {
		if r := g.Rows[i-1]; r.Last == from || max(r.Last, from) <= open {
			return r
		}
	}
	return nil
}

// search returns the index of the first row whose (Start, Last) is greater than (ms, last).
func search[V any](rows []*Row[V], ms, last int64) int {
	i, _ := slices.BinarySearchFunc(rows, ms, func(r *Row[V], ms int64) int {
		return cmp.Or(cmp.Compare(r.Start, ms), cmp.Compare(r.Last, last), -1)
	})
	return i
}

// Insert adds an empty row to g, the rows of one key, when [Sliding.Find] found none for a record. ms is the record's
// timestamp, and from is the end of the first window that may include it, both in Unix milliseconds. The caller must
// set the row's value and pass the row to Touch, so that it is saved.
func (s *Sliding[V]) Insert(g *Times[V], ms, from int64) *Row[V] {
	s.wb.scratch = keys.AppendTime(append(s.wb.scratch[:0], g.key...), ms)
	if from > ms {
		s.wb.scratch = keys.AppendTime(s.wb.scratch, from)
	}
	k := s.rowKeys.Copy(s.wb.scratch)
	r := &Row[V]{Start: ms, Time: ms, Last: from, key: k, size: s.wb.sizes.estimate(k, nil)}
	i := len(g.Rows)
	if i > 0 && g.latest >= ms {
		i = search(g.Rows, ms, from)
	}
	s.add(g, i, r)
	next := ms // end of the first window that the row defines
	if from > ms {
		next = s.lastWindowEnd(ms)
	}
	s.due.schedule(g, next)
	return r
}

// Key returns the encoded record key shared by all rows in g.
func (s *Sliding[V]) Key(g *Times[V]) string {
	_, n := binary.Uvarint([]byte(g.key[:min(len(g.key), binary.MaxVarintLen64)]))
	return g.key[n:]
}

// Evict removes keys that were not used recently from the cache until n bytes are freed, and returns the bytes freed.
// Rows with uncommitted changes are never evicted.
func (s *Sliding[V]) Evict(n int64) (int64, error) {
	e, before := s.wb.newEviction(), s.wb.bytes
	s.peak.observe(len(s.keys))
	defer shrinkMap(&s.keys, &s.peak)
	defer func() { s.values.evictAt = s.values.uses }()
	for range 2 {
		for _, g := range s.keys {
			if before-s.wb.bytes >= n {
				return before - s.wb.bytes, e.finish()
			}
			if g.recent {
				g.recent = false
			} else if s.staysCached(g) {
				s.dropValues(&e, g, before-n)
			} else if e.prepareAll(baseRows(g.Rows)) {
				s.drop(g)
			}
		}
	}
	return before - s.wb.bytes, e.finish()
}

// drop evicts a key whose rows are all in Pebble. The time index locates them again when they are due.
func (s *Sliding[V]) drop(g *Times[V]) {
	first := g.Rows[0]
	s.cursors[afterRecord].rewind(orderKey(first.Start, first.key))
	if g.past < len(g.Rows) {
		next := g.Rows[g.past]
		s.cursors[withRecord].rewind(orderKey(next.Start, next.key))
	}
	until := s.window.ClosesAt(s.lastWindowEnd(g.Rows[len(g.Rows)-1].Start))
	for _, r := range g.Rows {
		r.status |= dead
		s.wb.resize(baseOf(r), 0)
	}
	s.due.unschedule(g)
	g.Rows, g.past = nil, 0
	s.uncacheIfEmpty(g)
	s.evicted.Add(g.key, until, s.closedTo)
}

// All calls f with the rows of each key, in key order, until f returns false. Uncommitted changes are visible.
func (s *Sliding[V]) All(f func(*Times[V]) bool) error {
	var cached []*Row[V]
	for _, g := range s.keys {
		cached = append(cached, g.Rows...)
	}
	sortByKey(baseRows(cached))
	g, stopped := s.newGroup(""), false
	err := mergeRows(&s.Writeback, "", "", cached, func(r *Row[V]) (bool, error) {
		s.parseFirstWindow(r)
		if key := r.key[:timeOffset(r.key)]; key != g.key {
			if stopped = len(g.Rows) > 0 && !f(g); stopped {
				return false, nil
			}
			g = s.newGroup(key)
		}
		if !s.isClosed(s.lastWindowEnd(r.Start), g.key) { // closed rows await deletion
			g.Rows = append(g.Rows, r)
			if r.Start <= g.done {
				g.past++
			}
			if r.Last > r.Start {
				g.Lack = max(g.Lack, r.Last)
			}
		}
		return true, nil
	})
	if err == nil && !stopped && len(g.Rows) > 0 {
		f(g)
	}
	return err
}
