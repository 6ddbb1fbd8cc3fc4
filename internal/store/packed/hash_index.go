package packed

import (
	"encoding/binary"
	"slices"
)

// A hashIndex maps key hashes to slots, in pointer-free memory. It is sharded into small tables so that each resize is
// short.
type hashIndex struct {
	tables [256]hashTable
	bytes  int64
	taken  int
}

// indexBytesPerRow is the approximate index size per row.
const indexBytesPerRow = 7

// A hashTable uses linear probing and keeps its entries sorted by hash. It can therefore have any size and a high load
// factor, and a miss ends early. Overflow space follows the last bucket.
type hashTable struct {
	b       []byte
	buckets int
	taken   int
}

// An indexEntry packs hash bits and slotRef+1 into six bytes; 0 means empty. With ten million rows, one lookup in 27
// has a hash collision and compares an extra key.
type indexEntry uint64

const (
	entryBytes = 6
	hashBits   = 20
	refBits    = 8*entryBytes - hashBits
)

// A slotRef locates a packed row by page number and slot number.
type slotRef uint32

const slotBits = 9 // enough to number the smallest slots of the largest page

func makeRef(page, slot int) slotRef { return slotRef(page<<slotBits | slot) }
func (s slotRef) page() int          { return int(s >> slotBits) }
func (s slotRef) slot() int          { return int(s & (1<<slotBits - 1)) }

// entryOf builds an entry from the hash bits after those that select the table.
func entryOf(hash uint64, s slotRef) indexEntry {
	return indexEntry(hash<<8>>(64-hashBits)<<refBits | uint64(s) + 1)
}
func (e indexEntry) hash() uint64 { return uint64(e >> refBits) }
func (e indexEntry) ref() slotRef { return slotRef(e&(1<<refBits-1)) - 1 }

func (x *hashIndex) table(hash uint64) *hashTable { return &x.tables[hash>>56] }

func (t *hashTable) at(i int) indexEntry {
	b := t.b[i*entryBytes : i*entryBytes+entryBytes]
	return indexEntry(binary.LittleEndian.Uint32(b)) | indexEntry(binary.LittleEndian.Uint16(b[4:]))<<32
}

func (t *hashTable) set(i int, e indexEntry) {
	b := t.b[i*entryBytes : i*entryBytes+entryBytes]
	binary.LittleEndian.PutUint32(b, uint32(e))
	binary.LittleEndian.PutUint16(b[4:], uint16(e>>32))
}

// home returns the position of e in the absence of collisions.
func (t *hashTable) home(e indexEntry) int { return int(e.hash() * uint64(t.buckets) >> hashBits) }

// seek returns the position of the first entry >= e, or the position at which e would be inserted.
func (t *hashTable) seek(e indexEntry) int {
	i := t.home(e)
	for at := t.at(i); at != 0 && at < e; at = t.at(i) {
		i++
	}
	return i
}

// sameHash reports whether the entry at position i has the hash of e.
func (t *hashTable) sameHash(i int, e indexEntry) bool {
	at := t.at(i)
	return at != 0 && at.hash() == e.hash()
}

// add indexes a slot that is not in the index.
func (x *hashIndex) add(hash uint64, s slotRef) {
	t := x.table(hash)
	for t.taken*10 >= t.buckets*9 || !t.insert(entryOf(hash, s)) {
		x.bytes -= int64(len(t.b))
		t.grow()
		x.bytes += int64(len(t.b))
	}
	t.taken++
	x.taken++
}

// insert adds e by shifting greater entries, and reports whether there was space. The last position stays empty as a
// sentinel.
func (t *hashTable) insert(e indexEntry) bool {
	i := t.seek(e)
	end := i
	for t.at(end) != 0 {
		end++
	}
	if (end+2)*entryBytes > len(t.b) {
		return false
	}
	copy(t.b[(i+1)*entryBytes:], t.b[i*entryBytes:end*entryBytes])
	t.set(i, e)
	return true
}

// grow makes the table an eighth larger.
func (t *hashTable) grow() {
	old := *t
	t.buckets = max(16, old.buckets+old.buckets/8)
	t.b = make([]byte, (t.buckets+t.buckets/64+16)*entryBytes)
	next := 0
	for i := range len(old.b) / entryBytes {
		if e := old.at(i); e != 0 {
			next = max(next, t.home(e))
			if (next+2)*entryBytes > len(t.b) {
				t.b = slices.Concat(t.b, make([]byte, 16*entryBytes))
			}
			t.set(next, e)
			next++
		}
	}
}

// has reports whether a slot is in the index.
func (x *hashIndex) has(hash uint64, s slotRef) bool {
	t, e := x.table(hash), entryOf(hash, s)
	return t.taken > 0 && t.at(t.seek(e)) == e
}

// remove deletes an indexed slot and shifts displaced entries back.
func (x *hashIndex) remove(hash uint64, s slotRef) {
	t, e := x.table(hash), entryOf(hash, s)
	i := t.seek(e)
	x.taken--
	if t.taken--; t.taken == 0 {
		x.bytes -= int64(len(t.b))
		*t = hashTable{}
		return
	}
	end := i + 1
	for next := t.at(end); next != 0 && t.home(next) < end; next = t.at(end) {
		end++
	}
	copy(t.b[i*entryBytes:], t.b[(i+1)*entryBytes:end*entryBytes])
	t.set(end-1, 0)
}
