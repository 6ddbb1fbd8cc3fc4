package joinfiles

import (
	"cmp"
	"encoding/binary"
	"sort"

	"github.com/cespare/xxhash/v2"

	"github.com/weirstream/weir/internal/store/keys"
)

// An entry indexes a row. Entries are ordered by the hash of the key's prefix, timestamp and sequence number, and then newest first.
// Prefixes can share a hash, so only the row itself tells whether it has a given key.
type entry struct {
	hash     uint64
	time     int64
	address  int64
	sequence uint32
	length   uint32
}

const entryBytes = 32

func (d *Dir) entryOf(key []byte, at location) entry {
	n := len(key) - keySuffixBytes
	hash := xxhash.Sum64(key[:n]) & d.Limits.HashMask
	return entry{hash, keys.DecodeTime(key[n:]), at.address, binary.BigEndian.Uint32(key[n+8:]), at.length}
}

func (e entry) compare(other entry) int {
	if e.hash != other.hash {
		return cmp.Compare(e.hash, other.hash)
	}
	return cmp.Or(cmp.Compare(e.time, other.time), cmp.Compare(e.sequence, other.sequence), cmp.Compare(other.address, e.address))
}

// A page is a frame of sorted entries.
type page []byte

func pageBytes(entries int) int { return checksumBytes + entries*entryBytes }

func (p page) len() int { return len(p) / entryBytes }

func (p page) at(i int) entry {
	b, order := p[pageBytes(i):][:entryBytes], binary.LittleEndian
	return entry{order.Uint64(b), int64(order.Uint64(b[8:])), int64(order.Uint64(b[16:])), order.Uint32(b[24:]), order.Uint32(b[28:])}
}

func (p page) set(i int, e entry) {
	b, order := p[pageBytes(i):][:entryBytes], binary.LittleEndian
	order.PutUint64(b, e.hash)
	order.PutUint64(b[8:], uint64(e.time))
	order.PutUint64(b[16:], uint64(e.address))
	order.PutUint32(b[24:], e.sequence)
	order.PutUint32(b[28:], e.length)
}

// countBefore returns the number of entries that are less than e.
func (p page) countBefore(e entry) int {
	return sort.Search(p.len(), func(i int) bool { return p.at(i).compare(e) >= 0 })
}

// A filter is a frame with a Bloom filter of hashes. It has 16 bits per entry and sets four in one word, so that a probe costs one cache
// miss. About one probe in 200 is a false positive.
type filter []byte

func filterBytes(entries int) int { return checksumBytes + 8*(entries/4+1) }

// probe uses the low bits of the hash, because the hashes of a section have similar high bits.
func (f filter) probe(hash uint64) (word []byte, bits uint64) {
	i := (hash >> 24 & 0xffff) * uint64(len(f)/8) >> 16
	return f[checksumBytes+8*i:], 1<<(hash&63) | 1<<(hash>>6&63) | 1<<(hash>>12&63) | 1<<(hash>>18&63)
}

func (f filter) add(hash uint64) {
	word, bits := f.probe(hash)
	binary.LittleEndian.PutUint64(word, binary.LittleEndian.Uint64(word)|bits)
}

func (f filter) mayContain(hash uint64) bool {
	word, bits := f.probe(hash)
	return binary.LittleEndian.Uint64(word)&bits == bits
}
