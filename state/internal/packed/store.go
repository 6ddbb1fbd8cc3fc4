package state

import (
	"hash/maphash"
	"math"
	"slices"
	"unsafe"
)

// packed holds rows of a store as bytes, in pages of equal slots. They take a third of the memory that decoded rows take, and the
// garbage collector never looks into them.
//
// A row that is read is decoded, and changed there. Its slot is lent to it meanwhile: it keeps what it held, and waits for the
// row to come back.
//
// Pages that there is no memory for go to a file: see spill.
//
// A nil one holds nothing.
type packed struct {
	seed  maphash.Seed
	index packedIndex
	pages
	waiting int           // rows that Pebble does not hold as they are
	parcels []keyed[spot] // scratch: rows on their way to Pebble
	commonHeaders

	file *spill // nil if there is none
	thin []int  // pages in the file of which little is left
	tail int    // of the clock that chooses pages in the file to be forgotten
	lost bool   // there were rows that only Pebble holds now
}

func newPacked(pageSize int) *packed {
	return &packed{seed: maphash.MakeSeed(), pages: pages{size: pageSize}}
}

// pays reports whether so many bytes of rows are worth being packed: a few would take no less memory.
func (p *packed) pays(bytes int64) bool {
	return p != nil && (p.index.taken > 0 || bytes > int64(2*p.size))
}

// bytes is the memory that pages and what leads to them take.
func (p *packed) bytes() int64 {
	if p == nil {
		return 0
	}
	return int64(p.count*p.size) + int64(len(p.all))*int64(unsafe.Sizeof(page{})) + p.index.bytes
}

// unwritten is how many rows wait to be written to Pebble.
func (p *packed) unwritten() int {
	if p == nil {
		return 0
	}
	return p.waiting
}

// find returns the slot of a key, and what it holds: nil if there is none. What comes from the file is good until the next call.
func (p *packed) find(key []byte) (s spot, slot []byte) {
	if p == nil || p.index.taken == 0 {
		return 0, nil
	}
	hash := maphash.Bytes(p.seed, key)
	t := p.index.table(hash)
	if t.taken == 0 {
		return 0, nil
	}
	first := entryOf(hash, 0)
	for i := t.from(first); t.like(i, first); i++ {
		s = t.at(i).spot()
		if g := &p.all[s.page()]; g.mem != nil {
			slot = p.at(s)
		} else if slot = p.file.slot(g.at-1, s.place(), slotSizes[g.class]); slot == nil {
			p.leave(hash, s) // Pebble holds it
			p.lost = true
			return p.find(key)
		}
		if string(keyIn(slot)) == string(key) {
			return s, slot
		}
	}
	return 0, nil
}

// put packs a row whose key is not there, and reports whether it could. The row waits since a commit, or never if Pebble holds it.
func (p *packed) put(key string, row []byte, flags byte, since int64) bool {
	class, _ := slices.BinarySearch(slotSizes[:], slotSize(key, row))
	if class == classes || slotSizes[class] > p.size/2 {
		return false
	}
	s, ok := p.take(class)
	if !ok {
		return false
	}
	setKey(p.at(s), key)
	p.fill(s, row, flags, since)
	p.index.add(maphash.String(p.seed, key), s)
	return true
}

// fill writes a row into its slot, which is large enough.
func (p *packed) fill(s spot, row []byte, flags byte, since int64) {
	b := p.at(s)
	setRow(b, row)
	b[0] = isTaken | flags
	if flags&isWaiting != 0 {
		p.wait(s, since)
	}
}

// fits reports whether a row has room in the slot that was lent to it.
func (p *packed) fits(s spot, key string, row []byte) bool { return slotSize(key, row) <= len(p.at(s)) }

func (p *packed) wait(s spot, since int64) {
	g := &p.all[s.page()]
	if g.waiting == 0 {
		g.since = since
	}
	g.since = min(g.since, since)
	g.waiting++
	p.waiting++
}

// settle notes that a row does not wait any more.
func (p *packed) settle(s spot) {
	if b := p.at(s); b[0]&isWaiting != 0 {
		b[0] &^= isWaiting
		p.all[s.page()].waiting--
		p.waiting--
	}
}

// waits is a commit since which the row in a slot waits, or an earlier one; MaxInt64 if it does not.
func (p *packed) waits(s spot) int64 {
	if p.at(s)[0]&isWaiting == 0 {
		return math.MaxInt64
	}
	return p.all[s.page()].since
}

// since is a commit since which the first rows wait, or an earlier one; MaxInt64 if none does.
func (p *packed) since() int64 {
	first := int64(math.MaxInt64)
	if p.unwritten() == 0 {
		return first
	}
	for i := range p.all {
		if g := &p.all[i]; g.waiting > 0 {
			first = min(first, g.since)
		}
	}
	return first
}

// remove empties a slot, and forgets the key.
func (p *packed) remove(s spot) {
	p.settle(s)
	p.index.remove(maphash.Bytes(p.seed, keyIn(p.at(s))), s)
	p.free(s)
}

// move moves a row that does not wait to another page, if one has room.
func (p *packed) move(from spot) bool {
	class := p.all[from.page()].class
	if len(p.open[class]) == 0 {
		return false
	}
	to, _ := p.take(class)
	b := p.at(to)
	copy(b, p.at(from))
	b[0] &^= isUsed
	p.remove(from)
	p.index.add(maphash.Bytes(p.seed, keyIn(b)), to)
	return true
}
