package state

import (
	"hash/maphash"
	"math"
	"slices"
)

// evicted remembers the keys that Pebble may hold rows of and the cache does not.
// Most keys that a join or a session comes upon are new, and to find that out in
// Pebble would cost more than all the rest.
//
// It may take a key for evicted that is not, one of some hundreds. It forgets keys once
// everything is closed that they had.
type evicted struct {
	before int64 // until this watermark, any key may be: its rows were there when the store was opened
	sets   []keySet
	seed   maphash.Seed
}

// A keySet is a Bloom filter.
type keySet struct {
	bits  []uint64
	room  int   // for so many more keys
	until int64 // the watermark at which all that these keys had is closed
}

const (
	firstRoom   = 8 << 10 // keys
	bitsPerKey  = 16
	probesOfKey = 5
)

// add adds a key all of whose rows close at until or before, everything being closed that closes at the watermark or before.
func (e *evicted) add(key string, until, watermark int64) {
	if len(e.sets) == 0 {
		e.seed = maphash.MakeSeed()
		e.grow(firstRoom)
	}
	s := &e.sets[len(e.sets)-1]
	if s.room == 0 {
		s = e.grow(e.enough(watermark))
	}
	s.room--
	s.until = max(s.until, until)
	for i := range s.probes(maphash.String(e.seed, key)) {
		s.bits[i/64] |= 1 << (i % 64)
	}
}

func (e *evicted) grow(room int) *keySet {
	e.sets = append(e.sets, keySet{bits: make([]uint64, room*bitsPerKey/64), room: room, until: math.MinInt64})
	return &e.sets[len(e.sets)-1]
}

// has reports whether a key may be one, everything being closed that closes at
// the watermark or before.
func (e *evicted) has(key []byte, watermark int64) bool {
	if watermark < e.before {
		return true
	}
	if len(e.sets) == 0 {
		return false
	}
	if e.sets[0].until <= watermark {
		e.forget(watermark)
	}
	h := maphash.Bytes(e.seed, key)
	return slices.ContainsFunc(e.sets, func(s keySet) bool { return s.has(h) })
}

// forget drops the sets of whose keys nothing is open any more.
func (e *evicted) forget(watermark int64) {
	e.sets = slices.DeleteFunc(e.sets, func(s keySet) bool { return s.until <= watermark })
}

// enough is the room of the next set: about as much as those have together that are still needed. Keys may come and go for ever,
// and what leads to them must not grow with all that there were.
func (e *evicted) enough(watermark int64) int {
	e.forget(watermark)
	keys, room := 0, firstRoom
	for _, s := range e.sets {
		keys += len(s.bits) * 64 / bitsPerKey
	}
	for 2*room <= keys { // sizes are powers of two
		room *= 2
	}
	return room
}

func (s *keySet) has(hash uint64) bool {
	for i := range s.probes(hash) {
		if s.bits[i/64]&(1<<(i%64)) == 0 {
			return false
		}
	}
	return true
}

// probes are the bits that a key sets.
func (s *keySet) probes(hash uint64) func(func(uint64) bool) {
	return func(yield func(uint64) bool) {
		size, step := uint64(len(s.bits))*64, hash>>32|1
		for range probesOfKey {
			if !yield(hash & (size - 1)) { // sizes are powers of two
				return
			}
			hash += step
		}
	}
}
