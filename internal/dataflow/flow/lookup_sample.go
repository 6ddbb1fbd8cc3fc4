package flow

import (
	"bytes"
	"hash/maphash"
	"math/rand/v2"
)

// sampledMisses is the size of a LookupSample. The standard error of its estimate is at most 6% of the misses.
const sampledMisses = 64

// A LookupSample estimates how many lookups of one join were early: they found no row in a store, which got that row afterwards. It keeps
// the key hashes of a uniform sample of the misses, and compares each new row with them. It never reads the store.
type LookupSample struct {
	begins func() bool

	lookups int64 // since the task opened
	misses  int64 // since the sample began; 0 if it has not
	random  rand.PCG

	hashes  [sampledMisses]uint64
	tags    [sampledMisses]byte // the low bytes of hashes, which rule out most rows in one comparison
	inserts [sampledMisses]int32
}

var lookupSeed = maphash.MakeSeed()

// SampleLookups returns a sample of the lookups of a join in a store. It begins at a miss for which begins returns true.
func (t *Env) SampleLookups(join, store int, begins func() bool) *LookupSample {
	s := &LookupSample{begins: begins}
	t.lookupSamples[join] = append(t.lookupSamples[join], s)
	t.lookupSamples[store] = append(t.lookupSamples[store], s)
	return s
}

// NoteLookup notes that a stream-table join has looked up an encoded key.
func (t *Env) NoteLookup(join int32, key []byte, found bool) {
	for _, s := range t.lookupSamples[join] {
		s.lookups++
		if !found {
			s.addMiss(key)
		}
	}
}

// NoteNewRow notes that a store has got a row for an encoded key that had none.
func (t *Env) NoteNewRow(store int32, key []byte) {
	for _, s := range t.lookupSamples[store] {
		if s.HasBegun() {
			s.addRow(key)
		}
	}
}

// addMiss is one step of reservoir sampling.
func (s *LookupSample) addMiss(key []byte) {
	if !s.HasBegun() && !s.begins() {
		return
	}
	slot := uint64(s.misses)
	s.misses++
	if slot >= sampledMisses {
		slot = s.random.Uint64() % uint64(s.misses)
	}
	if slot < sampledMisses {
		hash := maphash.Bytes(lookupSeed, key)
		s.hashes[slot], s.tags[slot], s.inserts[slot] = hash, byte(hash), 0
	}
}

func (s *LookupSample) addRow(key []byte) {
	hash := maphash.Bytes(lookupSeed, key)
	first := bytes.IndexByte(s.tags[:], byte(hash))
	if first < 0 {
		return
	}
	for slot := first; slot < sampledMisses; slot++ {
		if s.hashes[slot] == hash {
			s.inserts[slot]++
		}
	}
}

// HasBegun reports whether the sample has a miss.
func (s *LookupSample) HasBegun() bool { return s.misses > 0 }

// End empties a sample that has begun. It returns the estimate, and the number of all lookups since the task opened.
func (s *LookupSample) End() (early, lookups int64) {
	size := min(s.misses, sampledMisses)
	for _, n := range s.inserts[:size] {
		if n == 1 { // a row that is deleted and inserted repeatedly, such as a lock, is meant to be absent at times
			early++
		}
	}
	early, s.misses = early*s.misses/size, 0
	return early, s.lookups
}
