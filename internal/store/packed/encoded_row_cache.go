// Package packed keeps encoded rows in pages of equal-sized slots, as a tier between a store's cache and Pebble. Packed
// rows use less than half the memory of decoded rows, and the garbage collector does not scan them.
//
// To use a row, the store finds it, decodes it and takes a [Loan] on its slot until the row is packed again. Pages that
// do not fit in memory move to a [SpillFile].
//
// Keys and rows passed to callbacks, including strings, alias internal buffers and must be copied to be retained.
package packed

import (
	"hash/maphash"
	"math"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/store/keys"
)

// A Store holds the packed rows of one store partition. It is not safe for concurrent use. A nil Store is empty: its
// lookups, scans and counters work, but rows cannot be added.
type Store struct {
	seed  maphash.Seed
	index hashIndex
	pages
	unwritten int                  // number of rows that are not up to date in Pebble
	writeBuf  []keys.Item[slotRef] // scratch: rows being written to Pebble
	headerDict

	file      SpillFile
	sparse    []int // spilled pages with few live rows
	spillHand int   // round-robin cursor of TrimIndex
	dropped   bool  // see HasDropped
}

// New returns an empty Store that spills to file. pageSize must come from PageSizeFor.
func New(pageSize int, file SpillFile) *Store {
	return &Store{seed: maphash.MakeSeed(), pages: pages{size: pageSize}, file: file}
}

// PageSize returns the page size in bytes.
func (p *Store) PageSize() int { return p.size }

// HasDropped reports whether the Store has ever discarded a row, so that a miss must be looked up in Pebble.
func (p *Store) HasDropped() bool { return p != nil && p.dropped }

// Stats returns the number of pages in memory and of header sets in the dictionary.
func (p *Store) Stats() (pages, headerSets int) { return p.count, len(p.blocks) }

// WorthPacking reports whether packing decoded rows of the given total size saves memory. A few rows do not fill their
// pages.
func (p *Store) WorthPacking(bytes int64) bool {
	return p != nil && (p.index.taken > 0 || bytes > int64(2*p.size))
}

// Bytes returns the memory used by pages and the index.
func (p *Store) Bytes() int64 {
	if p == nil {
		return 0
	}
	return int64(p.count*p.size) + int64(len(p.all))*int64(unsafe.Sizeof(page{})) + p.index.bytes
}

// Unwritten returns the number of rows that are not up to date in Pebble.
func (p *Store) Unwritten() int {
	if p == nil {
		return 0
	}
	return p.unwritten
}

// find returns the slot of key, or nil. A slot read from the spill file is valid until the next call.
func (p *Store) find(key []byte) (s slotRef, slot []byte) {
	if p == nil || p.index.taken == 0 {
		return 0, nil
	}
	hash := maphash.Bytes(p.seed, key)
	t := p.index.table(hash)
	if t.taken == 0 {
		return 0, nil
	}
	first := entryOf(hash, 0)
	for i := t.seek(first); t.sameHash(i, first); i++ {
		s = t.at(i).ref()
		if g := &p.all[s.page()]; g.mem != nil {
			slot = p.at(s)
		} else if slot = p.file.ReadSlot(g.filePos-1, s.slot(), slotSizes[g.class]); slot == nil {
			p.removeSpilled(hash, s) // unreadable; Pebble has the row
			p.dropped = true
			return p.find(key)
		}
		if string(slotKey(slot)) == string(key) {
			return s, slot
		}
	}
	return 0, nil
}

// insert stores a row in a new slot and reports whether it fit. If flags has slotUnwritten, since is the commit of its
// oldest unwritten change.
func (p *Store) insert(key string, row []byte, flags byte, since int64) bool {
	class, _ := slices.BinarySearch(slotSizes[:], slotSize(key, row))
	if class == numClasses || slotSizes[class] > p.size/2 {
		return false
	}
	s, ok := p.alloc(class)
	if !ok {
		return false
	}
	setKey(p.at(s), key)
	p.fill(s, row, flags, since)
	p.index.add(maphash.String(p.seed, key), s)
	return true
}

// fill writes a row into its slot, which must be large enough.
func (p *Store) fill(s slotRef, row []byte, flags byte, since int64) {
	b := p.at(s)
	setRow(b, row)
	b[0] = slotOccupied | flags
	if flags&slotUnwritten != 0 {
		p.addUnwritten(s, since)
	}
}

// fits reports whether a row fits into slot s.
func (p *Store) fits(s slotRef, key string, row []byte) bool {
	return slotSize(key, row) <= len(p.at(s))
}

func (p *Store) addUnwritten(s slotRef, since int64) {
	g := &p.all[s.page()]
	if g.unwritten == 0 {
		g.since = since
	}
	g.since = min(g.since, since)
	g.unwritten++
	p.unwritten++
}

// markWritten clears the unwritten flag of a slot.
func (p *Store) markWritten(s slotRef) {
	if b := p.at(s); b[0]&slotUnwritten != 0 {
		b[0] &^= slotUnwritten
		p.all[s.page()].unwritten--
		p.unwritten--
	}
}

// unwrittenSince returns a lower bound for the commit of a slot's oldest unwritten change, or UpToDate.
func (p *Store) unwrittenSince(s slotRef) int64 {
	if p.at(s)[0]&slotUnwritten == 0 {
		return UpToDate
	}
	return p.all[s.page()].since
}

// OldestUnwritten returns a lower bound for the commit of the oldest unwritten change, or MaxInt64 if there is none.
func (p *Store) OldestUnwritten() int64 {
	first := int64(math.MaxInt64)
	if p.Unwritten() == 0 {
		return first
	}
	for i := range p.all {
		if g := &p.all[i]; g.unwritten > 0 {
			first = min(first, g.since)
		}
	}
	return first
}

// remove frees a slot and its index entry.
func (p *Store) remove(s slotRef) {
	p.markWritten(s)
	p.index.remove(maphash.Bytes(p.seed, slotKey(p.at(s))), s)
	p.free(s)
}

// move relocates a written row to another page, and reports whether one had a free slot.
func (p *Store) move(from slotRef) bool {
	class := p.all[from.page()].class
	if len(p.open[class]) == 0 {
		return false
	}
	to, _ := p.alloc(class)
	b := p.at(to)
	copy(b, p.at(from))
	b[0] &^= slotRecent
	p.remove(from)
	p.index.add(maphash.Bytes(p.seed, slotKey(b)), to)
	return true
}
