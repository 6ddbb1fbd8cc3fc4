package state

import (
	"encoding/binary"
	"slices"
)

// A packedIndex leads from hashes of keys to slots, in memory without pointers. It is many small tables, so that none takes
// long to grow.
type packedIndex struct {
	tables [256]packedTable
	bytes  int64
	taken  int
}

// indexedBytes is about what a slot takes in the index.
const indexedBytes = 7

// A packedTable holds entries in the order of their hashes, each where that places it or, if others are there, soon behind. So it
// may be of any size and nearly full, and who looks for what is not there need not go far. There is room behind the last home.
type packedTable struct {
	b     []byte
	homes int
	taken int
}

// An indexEntry is bits of the hash and one more than the slot, in six bytes; 0 is free. With ten million rows one look-up in 27 finds
// the hash of another key too, and compares the keys in vain.
type indexEntry uint64

const (
	leadBytes = 6
	hashBits  = 20
	spotBits  = 8*leadBytes - hashBits
)

// spot says where a row is packed: the page's number and the slot's place in it.
type spot uint32

const placeBits = 9 // the smallest slots of a page can be numbered with them

func spotOf(page, place int) spot { return spot(page<<placeBits | place) }
func (s spot) page() int          { return int(s >> placeBits) }
func (s spot) place() int         { return int(s & (1<<placeBits - 1)) }

// entryOf takes the bits of the hash that follow those which choose the table.
func entryOf(hash uint64, s spot) indexEntry {
	return indexEntry(hash<<8>>(64-hashBits)<<spotBits | uint64(s) + 1)
}
func (e indexEntry) hash() uint64 { return uint64(e >> spotBits) }
func (e indexEntry) spot() spot   { return spot(e&(1<<spotBits-1)) - 1 }

func (x *packedIndex) table(hash uint64) *packedTable { return &x.tables[hash>>56] }

func (t *packedTable) at(i int) indexEntry {
	b := t.b[i*leadBytes : i*leadBytes+leadBytes]
	return indexEntry(binary.LittleEndian.Uint32(b)) | indexEntry(binary.LittleEndian.Uint16(b[4:]))<<32
}

func (t *packedTable) set(i int, e indexEntry) {
	b := t.b[i*leadBytes : i*leadBytes+leadBytes]
	binary.LittleEndian.PutUint32(b, uint32(e))
	binary.LittleEndian.PutUint16(b[4:], uint16(e>>32))
}

// home is where an entry stands if nothing is in its way.
func (t *packedTable) home(e indexEntry) int { return int(e.hash() * uint64(t.homes) >> hashBits) }

// from is the place of the first entry that is e or greater, or where it would be.
func (t *packedTable) from(e indexEntry) int {
	i := t.home(e)
	for at := t.at(i); at != 0 && at < e; at = t.at(i) {
		i++
	}
	return i
}

// like reports whether an entry has the hash of another.
func (t *packedTable) like(i int, e indexEntry) bool {
	at := t.at(i)
	return at != 0 && at.hash() == e.hash()
}

// add adds a slot, which must not be there.
func (x *packedIndex) add(hash uint64, s spot) {
	t := x.table(hash)
	for t.taken*10 >= t.homes*9 || !t.insert(entryOf(hash, s)) {
		x.bytes -= int64(len(t.b))
		t.grow()
		x.bytes += int64(len(t.b))
	}
	t.taken++
	x.taken++
}

// insert moves what is greater, up to the next free place, and reports whether there is one. The last place stays free.
func (t *packedTable) insert(e indexEntry) bool {
	i := t.from(e)
	end := i
	for t.at(end) != 0 {
		end++
	}
	if (end+2)*leadBytes > len(t.b) {
		return false
	}
	copy(t.b[(i+1)*leadBytes:], t.b[i*leadBytes:end*leadBytes])
	t.set(i, e)
	return true
}

// grow makes the table an eighth larger.
func (t *packedTable) grow() {
	old := *t
	t.homes = max(16, old.homes+old.homes/8)
	t.b = make([]byte, (t.homes+t.homes/64+16)*leadBytes)
	next := 0
	for i := range len(old.b) / leadBytes {
		if e := old.at(i); e != 0 {
			next = max(next, t.home(e))
			if (next+2)*leadBytes > len(t.b) {
				t.b = slices.Concat(t.b, make([]byte, 16*leadBytes))
			}
			t.set(next, e)
			next++
		}
	}
}

// has reports whether a slot is there.
func (x *packedIndex) has(hash uint64, s spot) bool {
	t, e := x.table(hash), entryOf(hash, s)
	return t.taken > 0 && t.at(t.from(e)) == e
}

// remove removes a slot, which must be there, and moves what stood behind it because of it.
func (x *packedIndex) remove(hash uint64, s spot) {
	t, e := x.table(hash), entryOf(hash, s)
	i := t.from(e)
	x.taken--
	if t.taken--; t.taken == 0 {
		x.bytes -= int64(len(t.b))
		*t = packedTable{}
		return
	}
	end := i + 1
	for next := t.at(end); next != 0 && t.home(next) < end; next = t.at(end) {
		end++
	}
	copy(t.b[i*leadBytes:], t.b[(i+1)*leadBytes:end*leadBytes])
	t.set(end-1, 0)
}
