package keys

import (
	"hash/maphash"
	"math"
	"slices"
)

// A Filter is a Bloom filter whose keys expire with the watermark. Stores use it to track evicted keys: most keys in a
// join or session are new, and confirming that in Pebble would dominate the cost of a record.
//
// The false positive rate is one in several hundred.
type Filter struct {
	MatchAllBefore int64 // every key matches below this watermark; covers rows that predate the filter
	sets           []bloomSet
	seed           maphash.Seed
}

// A bloomSet is a fixed-size Bloom filter.
type bloomSet struct {
	bits      []uint64
	remaining int   // number of keys that can still be added
	until     int64 // watermark at which all its keys have expired
}

const (
	minCapacity  = 8 << 10 // keys
	bitsPerKey   = 16
	probesPerKey = 5
)

// Add adds a key that expires when the watermark reaches until. watermark is the current watermark.
func (e *Filter) Add(key string, until, watermark int64) {
	if e.MatchAllBefore == math.MaxInt64 {
		return
	}
	if len(e.sets) == 0 {
		e.seed = maphash.MakeSeed()
		e.grow(minCapacity)
	}
	s := &e.sets[len(e.sets)-1]
	if s.remaining == 0 {
		s = e.grow(e.nextCapacity(watermark))
	}
	s.remaining--
	s.until = max(s.until, until)
	for i := range s.probes(maphash.String(e.seed, key)) {
		s.bits[i/64] |= 1 << (i % 64)
	}
}

func (e *Filter) grow(capacity int) *bloomSet {
	e.sets = append(e.sets, bloomSet{bits: make([]uint64, capacity*bitsPerKey/64), remaining: capacity, until: math.MinInt64})
	return &e.sets[len(e.sets)-1]
}

// MayContain reports whether key may have been added and has not expired at the watermark.
func (e *Filter) MayContain(key []byte, watermark int64) bool {
	if watermark < e.MatchAllBefore {
		return true
	}
	if len(e.sets) == 0 {
		return false
	}
	if e.sets[0].until <= watermark {
		e.dropExpired(watermark)
	}
	h := maphash.Bytes(e.seed, key)
	return slices.ContainsFunc(e.sets, func(s bloomSet) bool { return s.has(h) })
}

// dropExpired removes the sets whose keys have all expired.
func (e *Filter) dropExpired(watermark int64) {
	e.sets = slices.DeleteFunc(e.sets, func(s bloomSet) bool { return s.until <= watermark })
}

// nextCapacity returns the capacity of the next set: about the total of the unexpired sets. Memory is thus proportional
// to the live keys, not to all keys ever added.
func (e *Filter) nextCapacity(watermark int64) int {
	e.dropExpired(watermark)
	keys, capacity := 0, minCapacity
	for _, s := range e.sets {
		keys += len(s.bits) * 64 / bitsPerKey
	}
	for 2*capacity <= keys { // sizes are powers of two
		capacity *= 2
	}
	return capacity
}

func (s *bloomSet) has(hash uint64) bool {
	for i := range s.probes(hash) {
		if s.bits[i/64]&(1<<(i%64)) == 0 {
			return false
		}
	}
	return true
}

// probes yields the bit positions for a hash.
func (s *bloomSet) probes(hash uint64) func(func(uint64) bool) {
	return func(yield func(uint64) bool) {
		size, step := uint64(len(s.bits))*64, hash>>32|1
		for range probesPerKey {
			if !yield(hash & (size - 1)) { // sizes are powers of two
				return
			}
			hash += step
		}
	}
}
