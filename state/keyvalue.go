package state

import (
	"maps"
	"math"
	"slices"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state/internal/packed"
)

// A KeyValue is a state store with one row per key and an optional TTL.
//
// Used by the engine; applications do not need it.
type KeyValue[V any] struct {
	Writeback[V]
	due        *deadlines[V] // nil if rows have no deadlines
	rows       map[string]*Row[V]
	ring       []*Row[V] // ring for CLOCK eviction
	hand       int
	dead       int       // number of ring rows that are no longer cached
	freeRows   []*Row[V] // dead ring rows available for reuse
	created    int       // rows created since the last flush
	freeTarget int       // decaying maximum of created: the number of free rows to keep
	cold       bool      // Pebble may hold rows that are neither cached nor packed
	evicted    evictedKeys

	peak       int   // maximum size of rows since the map was allocated
	unpackable int64 // bytes that the last attempt could not pack
	packUntil  int64 // flushes up to this commit pack rarely used rows

	// Optional callbacks.
	onLoad    func(*Row[V]) error // a row was read from Pebble
	onCache   func(*Row[V])       // a row was added to the cache
	onUncache func(*Row[V])       // a row was removed from the cache
}

// OpenKeyValue opens a key-value state store. p is the store partition, already restored from its changelog. log
// receives the store's changes, and value serializes its values.
func OpenKeyValue[V any](p *Partition, log Changelog, value serde.Serde[V]) (*KeyValue[V], error) {
	w, err := newWriteback(p, log, value)
	if err != nil {
		return nil, err
	}
	s := &KeyValue[V]{Writeback: w, rows: map[string]*Row[V]{}}
	s.hooks.onDelete, s.hooks.afterFlush = s.onDelete, s.afterFlush
	if _, s.cold, err = p.last(rowKind); err != nil {
		return nil, err
	}
	s.evicted.unknown = s.cold
	ttl := p.desc.TTL
	if p.desc.Kind == "key-value" {
		p.view.enable(RowsByKey(ttl), func() Progress { return Progress{} })
		if ttl == 0 {
			s.packed, s.hooks.onEncode = packed.New(p.db.pageSize, p.newSpill(p.db.pageSize)), s.packOnFlush
		}
	}
	if ttl > 0 && p.desc.Kind != Versions {
		err = s.enableDeadlines(func(r *Row[V]) (Deadline, bool) { return Deadline{Expiry, saturatingAdd(r.Time, ttl)}, true })
	}
	return s, err
}

// enableDeadlines turns on deadline tracking. deadlineOf must agree with what Descriptor.deadline derives from the
// encoded row.
func (s *KeyValue[V]) enableDeadlines(deadlineOf func(*Row[V]) (Deadline, bool)) error {
	s.due = &deadlines[V]{deadlineOf: deadlineOf}
	s.hooks.onWrite = s.due.updateIndex
	s.hooks.deleteObsolete = func(b *batch) error { return s.due.deleteStale(s, b) }
	return s.due.open(s.part)
}

// Touch marks the row as dirty, so that the next Flush appends it to the changelog.
func (s *KeyValue[V]) Touch(r *Row[V]) {
	s.Writeback.Touch(r)
	if s.due != nil {
		s.due.schedule(r)
	}
}

// IsExpired reports whether the row's TTL has elapsed at the watermark, whether or not the row has been deleted yet.
func (s *KeyValue[V]) IsExpired(r *Row[V], watermark int64) bool {
	ttl := s.part.desc.TTL
	return ttl > 0 && saturatingAdd(r.Time, ttl) <= watermark
}

// Due returns the row whose deadline (TTL expiry or timer firing time) is earliest, and that deadline. The row is nil
// if no deadline is at or before time, in Unix milliseconds. c selects the kind of deadline: TTL expiry, event-time
// timer or wall-clock timer.
//
// Due keeps returning the same row until it is changed, deleted or passed to Dismiss.
func (s *KeyValue[V]) Due(c Clock, time int64) (*Row[V], int64, error) {
	if s.due == nil {
		return nil, 0, nil
	}
	return s.due.first(s, c, time)
}

// Dismiss marks the elapsed deadline of row r as handled without deleting the row, so that [KeyValue.Due] moves on to
// the next row. r must be the row that Due just returned. It becomes due again if it is changed or reloaded from disk.
func (s *KeyValue[V]) Dismiss(r *Row[V]) { s.due.dismiss(r) }

// NextDue returns a lower bound for the earliest deadline of any row, in Unix milliseconds, or math.MaxInt64 if no row
// has one. c selects the kind of deadline: TTL expiry, event-time timer or wall-clock timer.
func (s *KeyValue[V]) NextDue(c Clock) int64 {
	if s.due == nil {
		return math.MaxInt64
	}
	return s.due.next(c)
}

// Get returns the row stored under key, or nil if there is none. A caller that modifies the row must pass it to Touch,
// so that the change is saved.
func (s *KeyValue[V]) Get(key []byte) (*Row[V], error) {
	r, err := s.find(key)
	if err != nil || r == nil || r.Deleted {
		return nil, err
	}
	return r, nil
}

// Upsert returns the row stored under key, creating an empty one if necessary, and reports whether it already existed.
// The caller must set the row's value and pass the row to Touch, so that it is saved. To discard a newly created row
// instead, call Undo.
func (s *KeyValue[V]) Upsert(key []byte) (*Row[V], bool, error) {
	r, err := s.find(key)
	if err != nil {
		return nil, false, err
	}
	if r == nil {
		r = s.newRow(key)
		s.insert(r)
		return r, false, nil
	}
	existed := !r.Deleted
	r.Deleted = false
	return r, existed, nil
}

// Undo cancels the insertion of r, a row that Upsert has just created. The row must not have been marked as changed
// with Touch.
func (s *KeyValue[V]) Undo(r *Row[V]) {
	var zero V
	r.Value, r.Deleted = zero, true
	if r.queuePos == 0 && !r.status.has(dirty) { // the row is not a pending tombstone
		s.forget(r)
		s.resize(r, 0)
	}
}

// Delete deletes the row of key and returns it, or nil if there was none. The row stays cached as a tombstone until the
// deletion is written to Pebble.
func (s *KeyValue[V]) Delete(key []byte) (*Row[V], error) {
	r, err := s.find(key)
	if err != nil || r == nil || r.Deleted {
		return nil, err
	}
	s.Remove(r)
	return r, nil
}

// Remove deletes row r, which the caller obtained from this store, without looking up its key again.
func (s *KeyValue[V]) Remove(r *Row[V]) {
	var zero V
	r.Value, r.Deleted = zero, true
	s.Touch(r)
}

// Key returns the row's encoded key.
func (s *KeyValue[V]) Key(r *Row[V]) string { return r.key }

func (s *KeyValue[V]) find(key []byte) (*Row[V], error) {
	if r, ok := s.rows[string(key)]; ok {
		r.status |= recent | cacheHit
		return r, nil
	}
	if r, err := s.unpack(key); r != nil || err != nil {
		return r, err
	}
	if !s.cold || !s.evicted.mayContain(key) {
		return nil, nil
	}
	var r *Row[V]
	_, err := s.part.get(string(key), func(v []byte) error {
		r = s.newRow(key)
		return s.decode(r, v)
	})
	if err == nil && r != nil && s.onLoad != nil {
		err = s.onLoad(r)
	}
	if err != nil {
		if r != nil {
			s.retire(r)
		}
		return nil, err
	}
	if r != nil {
		s.insert(r)
		if s.due != nil {
			s.due.onLoad(r)
			s.due.schedule(r)
		}
	}
	return r, nil
}

// newRow returns an empty row that is already in the ring. The caller must insert or retire it.
func (s *KeyValue[V]) newRow(key []byte) *Row[V] {
	s.created++
	if last := len(s.freeRows) - 1; last >= 0 {
		r := s.freeRows[last]
		s.freeRows = s.freeRows[:last]
		s.dead--
		*r = Row[V]{key: string(key)} // the old key's memory may still be referenced
		return r
	}
	r := allocRow[V](key)
	s.ring = append(s.ring, r)
	return r
}

func (s *KeyValue[V]) insert(r *Row[V]) {
	if r.size == 0 {
		r.size = s.sizes.estimate(r.key, nil)
	}
	r.status |= recent
	s.rows[r.key] = r
	s.bytes += int64(r.size)
	if s.onCache != nil {
		s.onCache(r)
	}
}

// onDelete is called when a tombstone is written to Pebble.
func (s *KeyValue[V]) onDelete(b *batch, r *Row[V]) error {
	s.freeSlot(r)
	s.forget(r)
	if s.due == nil {
		return nil
	}
	return s.due.updateIndex(b, r)
}

// forget removes a row from the cache after it was packed or its tombstone was written.
func (s *KeyValue[V]) forget(r *Row[V]) {
	s.uncache(r)
	s.retire(r)
}

// retire marks a ring row as dead, which makes it available for reuse.
func (s *KeyValue[V]) retire(r *Row[V]) {
	r.status |= dead
	s.dead++
	if s.packed != nil {
		s.freeRows = append(s.freeRows, r)
	} else {
		s.compactRing()
	}
}

// afterFlush zeroes retired rows so that their values can be garbage collected. Callers no longer reference them after
// a flush.
func (s *KeyValue[V]) afterFlush() {
	if s.packed == nil {
		return
	}
	for i := len(s.freeRows) - 1; i >= 0 && s.freeRows[i].status != dead; i-- {
		*s.freeRows[i] = Row[V]{status: dead}
	}
	s.freeTarget = max(s.created, s.freeTarget-s.freeTarget/16)
	s.created = 0
	s.compactRing()
}

// compactRing removes dead rows from the ring once they are the majority, keeping freeTarget of them for reuse.
func (s *KeyValue[V]) compactRing() {
	if s.dead <= 1024 || s.dead <= len(s.ring)/2 || s.dead <= 2*s.freeTarget {
		return
	}
	s.ring = slices.DeleteFunc(s.ring, func(r *Row[V]) bool { return r.status.has(dead) })
	kept := min(s.freeTarget, len(s.freeRows))
	clear(s.freeRows[kept:])
	s.freeRows = s.freeRows[:kept]
	s.ring = append(s.ring, s.freeRows...)
	s.hand, s.dead = 0, kept
}

// uncache removes a row from the cache.
func (s *KeyValue[V]) uncache(r *Row[V]) {
	delete(s.rows, r.key)
	if s.due != nil {
		s.due.unschedule(r)
	}
	if s.onUncache != nil {
		s.onUncache(r)
	}
}

// Evict frees up to about n bytes of cache memory and returns the bytes freed. Rows that were not used recently are
// first kept in encoded form, then removed from memory. Rows with uncommitted changes are never evicted.
func (s *KeyValue[V]) Evict(n int64) (int64, error) {
	if !s.packed.WorthPacking(s.bytes) {
		return s.evictDecoded(n)
	}
	s.packUntil = s.committed + packCommits
	before := s.size()
	s.pack()
	if left := min(n-(before-s.size()), s.size()); left > 0 { // evict decoded and packed rows proportionally
		if _, err := s.evictDecoded(int64(float64(left) * float64(s.bytes) / float64(s.size()))); err != nil {
			return 0, err
		}
		for range 4 { // repeat, because recently used rows move to other pages instead of leaving
			if err := s.evictPages(before - n); err != nil {
				return 0, err
			}
		}
	}
	return before - s.size(), nil
}

// size returns the memory used by decoded and packed rows.
func (s *KeyValue[V]) size() int64 { return s.bytes + s.packed.Bytes() }

// evictDecoded evicts decoded rows until n bytes are freed.
func (s *KeyValue[V]) evictDecoded(n int64) (int64, error) {
	e, before := s.newEviction(), s.bytes
	s.sweep(func() bool { return before-s.bytes >= n }, func(r *Row[V]) bool {
		switch {
		case r.status.has(matchesSlot):
			return s.packRow(r)
		case s.packed.CanSpill() && s.packRow(r): // spills with its page later
		case !e.prepare(r):
			return false
		case !r.status.has(dead): // a dead row was a tombstone and is already removed
			s.freeSlot(r)
			s.cold = true
			s.evicted.add(r.key, len(s.rows))
		}
		return true
	})
	return before - s.bytes, e.finish()
}

// sweep runs the CLOCK hand for at most two rounds, or until done returns true. It removes rows that were not used
// since the previous round and for which tryEvict succeeds. It reports whether it completed both rounds.
func (s *KeyValue[V]) sweep(done func() bool, tryEvict func(*Row[V]) bool) (end bool) {
	left := 2 * len(s.ring)
	for ; left > 0 && len(s.ring) > 0 && !done(); left-- {
		s.hand %= len(s.ring)
		switch r := s.ring[s.hand]; {
		case r.status.has(dead) && s.packed == nil:
			s.removeAtHand()
			s.dead--
		case r.status.has(dead): // kept for reuse
			s.hand++
		case r.status.has(recent):
			r.status &^= recent
			s.hand++
		case !tryEvict(r):
			s.hand++
		case !r.status.has(dead):
			s.uncache(r)
			s.resize(r, 0)
			s.removeAtHand()
		}
	}
	return left == 0
}

func (s *KeyValue[V]) removeAtHand() {
	last := len(s.ring) - 1
	s.ring[s.hand] = s.ring[last]
	s.ring[last] = nil
	s.ring = s.ring[:last]
}

// All calls f for every row in encoded key order until f returns false. Uncommitted changes are visible.
func (s *KeyValue[V]) All(f func(key string, r *Row[V]) bool) error {
	cached, err := s.withPacked(slices.Collect(maps.Values(s.rows)))
	if err != nil {
		return err
	}
	slices.SortFunc(cached, byKey[V])
	return s.merge("", "", cached, func(r *Row[V]) (bool, error) { return f(r.key, r), nil })
}
