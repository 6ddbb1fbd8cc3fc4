package store

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"sort"

	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/serde"
)

// A Wait defines how long a stream-stream join buffers each record while waiting for matches. A record expires when the
// watermark passes its timestamp + Reach[side] + Grace, where side identifies the join input, 0 or 1. Durations are in
// milliseconds.
type Wait struct {
	Reach [2]int64 // how far the join window extends after a row's timestamp, per side
	Grace int64
	Quiet [2]bool // per side: closing a row emits nothing, so the row need not be visited
	// Apart caches and evicts rows individually instead of grouped by key. Rows are then added with Add, not with Of
	// and Insert. With few keys and many rows per key, this avoids reloading a whole group for every record when memory
	// is short.
	//
	// Deprecated: Only a [Buffer] reads this field. Leave it false.
	Apart bool
}

// due returns the end of a row's join window, excluding the grace period.
func (w Wait) due(side int, ms int64) int64 { return saturatingAdd(ms, w.Reach[side]) }

// OverAt returns the watermark at which a buffered join record expires. side is the join input, 0 or 1, and ms is the
// record's timestamp in Unix milliseconds.
func (w Wait) OverAt(side int, ms int64) int64 { return w.closesAt(w.due(side, ms)) }

// bothOverAt returns the watermark at which the rows of both sides have expired.
func (w Wait) bothOverAt(t rowTimes) int64 { return max(w.OverAt(0, t[0]), w.OverAt(1, t[1])) }

// closesAt returns the watermark that closes a row whose join window ends at ms.
func (w Wait) closesAt(ms int64) int64 { return saturatingAdd(saturatingAdd(ms, w.Grace), 1) }

// A Buffer is a state store that holds the decoded records of one or two join inputs until their join windows close.
// The engine's joins write the same changelog format, but keep their records in encoded form and in files.
//
// Rows are sorted by record key, join input, timestamp and sequence number, so the records of one key are adjacent. A
// secondary index, sorted by join input and timestamp, finds the rows that expire next.
//
// Deprecated: The engine does not use a Buffer. Join streams with stream.Stream.Join, or buffer records in a [Series] of a processor.
type Buffer[V any] struct {
	Writeback[V]
	waits Wait

	keys    map[string]*Buffered[V]
	arenas  [2]keys.Arena // row keys, per side: the rows of one side are freed roughly in arrival order
	due     dueQueue[V]   // all cached rows, by due time
	evicted keys.Filter   // keys that may have rows in Pebble but not in the cache

	cursors [2]indexCursor // by side
	skipped [2]indexRange  // index ranges of rows that closed unread and are not deleted yet

	closedTo    int64
	closedBelow string  // order keys below this were closed by completed Close passes
	last        *Row[V] // last row closed by an unfinished Close pass, or nil
	resumed     string  // order key at which a Close pass stopped before the store was opened, or empty

	index   indexTrimmer
	trimmed int64 // watermark up to which the index has been trimmed
}

// Buffered holds the records with one key that a stream-stream join retains while waiting for matches. [Buffer.Of]
// returns it.
//
// Deprecated: The engine does not use a [Buffer]. Join streams with stream.Stream.Join, or buffer records in a [Series] of a processor.
type Buffered[V any] struct {
	// Rows holds each side's rows, ordered by timestamp, then by arrival. Only the owning operator may modify them, and
	// it must call Of again for every record.
	Rows [2][]*Row[V]

	key    string // uvarint(len) ‖ key
	cached bool
	recent bool          // accessed since the last eviction sweep
	inline [2][1]*Row[V] // backing array while a side has a single row
}

// JoinKind is the value of Descriptor.Kind for a [Buffer] and for the state store of a stream-stream join.
const JoinKind = "join"

// OpenBuffer opens a [Buffer] for the records of a join. p is the store partition, already restored from its
// changelog. log receives the store's changes, and value serializes its values. w defines how long records are
// buffered. at is the expiry progress saved by the last commit; records that had expired by then are deleted.
//
// Deprecated: The engine does not use a [Buffer]. Join streams with stream.Stream.Join, or buffer records in a [Series] of a processor.
func OpenBuffer[V any](p *Partition, log Changelog, value serde.Serde[V], w Wait, at Progress) (*Buffer[V], error) {
	s := &Buffer[V]{
		waits: w, keys: map[string]*Buffered[V]{}, closedTo: at.Closed, resumed: at.After,
		index: indexTrimmer{threshold: defaultTrimThreshold}, trimmed: math.MinInt64,
	}
	if err := openWriteback(&s.Writeback, p, log, value); err != nil {
		return nil, err
	}
	s.closedBelow = s.openFrom(s.closedTo)
	s.wb.hooks = hooks{
		start:          func(k string) int64 { return keys.DecodeTime(k[max(0, len(k)-12):]) },
		deadline:       func(r *rowBase) int64 { return w.closesAt(r.Last) },
		onWrite:        s.writeIndexEntry,
		closedBound:    func() string { return keys.EncodeTime(s.closedTo) },
		onCheckpoint:   s.trimIndex,
		deleteObsolete: s.deleteSkipped,
	}
	return s, s.dropClosed()
}

// Of returns the buffered rows of key, loading them from Pebble if necessary.
func (s *Buffer[V]) Of(key []byte) (*Buffered[V], error) {
	s.wb.scratch = append(binary.AppendUvarint(s.wb.scratch[:0], uint64(len(key))), key...)
	return s.group(s.wb.scratch)
}

// groupKey returns the cache key of the Buffered that contains a row.
func (s *Buffer[V]) groupKey(rowKey string) string {
	if s.waits.Apart {
		return rowKey
	}
	return joinPrefix(rowKey)
}

func (s *Buffer[V]) group(prefixed []byte) (*Buffered[V], error) {
	if g, ok := s.keys[string(prefixed)]; ok {
		g.recent = true
		return g, nil
	}
	if !s.evicted.MayContain(prefixed, s.closedTo) {
		return &Buffered[V]{key: string(prefixed)}, nil
	}
	return s.read(string(prefixed))
}

// read loads the rows of an uncached key from Pebble.
func (s *Buffer[V]) read(key string) (*Buffered[V], error) {
	g := &Buffered[V]{key: key}
	// Keys are length-prefixed, so this prefix cannot match the rows of another group.
	err := s.wb.part.scan(rowKind, g.key, g.key+"\x02", func(k, v []byte) (bool, error) {
		side, _, err := splitBuffered(string(k))
		if err != nil {
			return false, s.wb.part.fail("read buffered join rows", err)
		}
		r, err := typedResult[V](s.wb.load(string(k), v))
		if err != nil {
			return false, err
		}
		if r.Last = s.waits.due(side, r.Start); !s.isClosed(orderKey(r.Last, r.key)) { // closed rows await deletion
			s.add(g, side, len(g.Rows[side]), r)
		}
		return true, nil
	})
	return g, err
}

// add puts a row into the cache.
func (s *Buffer[V]) add(g *Buffered[V], side, i int, r *Row[V]) {
	if !g.cached {
		g.cached, g.recent = true, true
		s.keys[g.key] = g
		s.wb.bytes += groupSize(g.key)
	}
	if g.Rows[side] == nil {
		g.Rows[side] = g.inline[side][:0]
	}
	if g.Rows[side] = slices.Insert(g.Rows[side], i, r); len(g.Rows[side]) > 1 {
		g.inline[side][0] = nil // the slice was reallocated; drop the stale reference
	}
	s.wb.bytes += int64(r.size)
	s.due.add(r, g)
}

// uncacheIfEmpty removes a key from the cache if it has no rows.
func (s *Buffer[V]) uncacheIfEmpty(g *Buffered[V]) {
	if g.cached && len(g.Rows[0])+len(g.Rows[1]) == 0 {
		g.cached = false
		delete(s.keys, g.key)
		s.wb.bytes -= groupSize(g.key)
	}
}

// Insert adds an empty row for a join record to g, the buffered records of one key, and returns it. side is the join
// input, 0 or 1, and ms is the record's timestamp in Unix milliseconds. The row is placed after any rows with the same
// timestamp.
//
// The caller must set the row's value and pass the row to Touch, so that it is saved. The record must not have expired
// already, which [Buffer.ClosedAt] checks.
func (s *Buffer[V]) Insert(g *Buffered[V], side int, ms int64) *Row[V] {
	rows, number := g.Rows[side], uint32(0)
	i := len(rows)
	if i > 0 && rows[i-1].Start > ms {
		i, _ = slices.BinarySearchFunc(rows, ms, func(r *Row[V], t int64) int { return cmp.Or(cmp.Compare(r.Start, t), -1) })
	}
	if i > 0 && rows[i-1].Start == ms {
		number = joinSequence(rows[i-1].key) + 1
	}
	s.wb.scratch = append(append(s.wb.scratch[:0], g.key...), byte(side))
	s.wb.scratch = binary.BigEndian.AppendUint32(keys.AppendTime(s.wb.scratch, ms), number)
	r := s.newRow(side, ms)
	s.add(g, side, i, r)
	return r
}

// newRow creates a row whose key is s.scratch.
func (s *Buffer[V]) newRow(side int, ms int64) *Row[V] {
	k := s.arenas[side].Copy(s.wb.scratch)
	return &Row[V]{Start: ms, Time: ms, Last: s.waits.due(side, ms), key: k, size: s.wb.sizes.estimate(k, nil)}
}

// Key returns the encoded record key of row r: its storage key without the join input, timestamp and sequence number.
func (s *Buffer[V]) Key(r *Row[V]) string { return bufferedKey(r.key) }

// Side returns the index, 0 or 1, of the join input from which the buffered record r came.
func (s *Buffer[V]) Side(r *Row[V]) int { return sideOf(r.key) }

// Evict removes keys that were not used recently from the cache until n bytes are freed, and returns the bytes freed.
// Rows with uncommitted changes are never evicted.
func (s *Buffer[V]) Evict(n int64) (int64, error) {
	e, before := s.wb.newEviction(), s.wb.bytes
	for range 2 {
		for _, g := range s.keys {
			if before-s.wb.bytes >= n {
				return before - s.wb.bytes, e.finish()
			}
			if g.recent {
				g.recent = false
			} else if e.prepareAll(baseRows(g.Rows[0]), baseRows(g.Rows[1])) {
				s.drop(g)
			}
		}
	}
	return before - s.wb.bytes, e.finish()
}

// drop evicts a key whose rows are all in Pebble.
func (s *Buffer[V]) drop(g *Buffered[V]) {
	until := int64(math.MinInt64)
	for side, rows := range g.Rows {
		for _, r := range rows {
			until = max(until, s.waits.closesAt(r.Last))
			s.dropRow(side, r)
		}
		g.Rows[side] = nil
	}
	s.uncacheIfEmpty(g)
	s.evicted.Add(g.key, until, s.closedTo)
}

// dropRow evicts a row. The time index locates it again when it is due.
func (s *Buffer[V]) dropRow(side int, r *Row[V]) {
	s.cursors[side].rewind(sideIndexKey(side, r.Start, r.key))
	var zero V
	r.Value, r.Headers = zero, nil // the queue may reference the row for a long time
	r.status |= dead
	s.wb.resize(baseOf(r), 0)
	s.due.noteEvicted()
}

// All calls f for every row in row key order until f returns false. Uncommitted changes are visible.
func (s *Buffer[V]) All(f func(key string, r *Row[V]) bool) error {
	var cached []*Row[V]
	for _, g := range s.keys {
		cached = append(append(cached, g.Rows[0]...), g.Rows[1]...)
	}
	sortByKey(baseRows(cached))
	return mergeRows(&s.Writeback, "", "", cached, func(r *Row[V]) (bool, error) {
		if r.Last = s.waits.due(sideOf(r.key), r.Start); s.isClosed(orderKey(r.Last, r.key)) {
			return true, nil // awaits deletion
		}
		return f(s.Key(r), r), nil
	})
}

// Add inserts an empty row for a join record with the given key and returns it, without loading the key's other rows
// from disk. side is the join input, 0 or 1, and ms is the record's timestamp in Unix milliseconds. Use Add instead of
// Insert when rows are cached individually (Wait.Apart is true).
func (s *Buffer[V]) Add(key []byte, side int, ms int64) (*Row[V], error) {
	s.wb.scratch = append(binary.AppendUvarint(s.wb.scratch[:0], uint64(len(key))), key...)
	s.wb.scratch = keys.AppendTime(append(s.wb.scratch, byte(side)), ms)
	n := len(s.wb.scratch)
	number := func(i int) { s.wb.scratch = binary.BigEndian.AppendUint32(s.wb.scratch[:n], uint32(i)) }
	var failed error
	free := firstFree(func(i int) (taken bool) {
		if number(i); failed == nil {
			taken, failed = s.rowExists()
		}
		return taken
	})
	if failed != nil {
		return nil, failed
	}
	number(free)
	r := s.newRow(side, ms)
	s.add(&Buffered[V]{key: r.key}, side, 0, r)
	return r, nil
}

// firstFree returns the smallest number that is not taken. Taken numbers must be contiguous from 0.
func firstFree(taken func(int) bool) int {
	if !taken(0) {
		return 0
	}
	end := 1
	for taken(end) {
		end *= 2
	}
	begin := end/2 + 1
	return begin + sort.Search(end-begin, func(i int) bool { return !taken(begin + i) })
}

// rowExists reports whether a row with the key in s.scratch exists.
func (s *Buffer[V]) rowExists() (bool, error) {
	if s.keys[string(s.wb.scratch)] != nil {
		return true, nil
	}
	if !s.evicted.MayContain(s.wb.scratch, s.closedTo) {
		return false, nil
	}
	return s.wb.part.get(string(s.wb.scratch), func([]byte) error { return nil })
}
