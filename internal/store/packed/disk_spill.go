package packed

import (
	"hash/maphash"
	"unsafe"
)

// A SpillFile stores pages that do not fit in memory. It may fail at any time, because Pebble holds every spilled row.
type SpillFile interface {
	// Usable reports whether the file accepts writes.
	Usable() bool
	// WritePage writes a page of equal-sized slots and returns its position, or false on failure.
	WritePage(page []byte, slotSize int) (pos int64, ok bool)
	// FreePage makes a position available for reuse.
	FreePage(pos int64)
	// ReadSlot returns one slot of a page, or nil if it is unreadable. The result is valid until the next call.
	ReadSlot(pos int64, index, slotSize int) []byte
	// ReadPage calls f for each readable slot among the first n of a page.
	ReadPage(pos int64, n, slotSize int, f func(index int, slot []byte))
}

// EvictPage removes a page returned by ChooseVictims from memory. Recently updated rows move to other pages if
// there is space; the others spill or are dropped. Loans of the page's slots end, and recall is called for each.
func (p *Store) EvictPage(n int, recall func(key string, inPebble bool)) {
	p.each(n, func(s slotRef, b []byte) {
		switch {
		case b[0]&slotLent != 0:
			recall(p.key(s), b[0]&slotInPebble != 0)
			p.remove(s)
		case b[0]&slotRecent != 0:
			p.move(s)
		}
	})
	if !p.spill(n) {
		p.drop(n)
	}
}

// CanSpill reports whether there are pages in memory and a usable spill file for them.
func (p *Store) CanSpill() bool { return p != nil && p.count > 0 && p.file.Usable() }

// spill moves a sealed, fully written page to the spill file, and reports whether it succeeded.
func (p *Store) spill(n int) bool {
	g := &p.all[n]
	if g.taken == 0 {
		p.release(n)
		return true
	}
	at, ok := p.file.WritePage(g.mem[:g.nextUnused*slotSizes[g.class]], slotSizes[g.class]) // the rest is stale data
	if !ok {
		return false
	}
	g.filePos = at + 1
	p.unload(n)
	return true
}

// drop discards a fully written page from memory.
func (p *Store) drop(n int) {
	p.each(n, func(s slotRef, b []byte) {
		p.index.remove(maphash.Bytes(p.seed, slotKey(b)), s)
		p.dropped = true
	})
	p.release(n)
}

// removeSpilled removes a row of a spilled page.
func (p *Store) removeSpilled(hash uint64, s slotRef) {
	p.index.remove(hash, s)
	g := &p.all[s.page()]
	g.taken--
	switch g.taken {
	case 0:
		p.file.FreePage(g.filePos - 1)
		p.release(s.page())
	case p.sparseThreshold(g.class):
		p.sparse = append(p.sparse, s.page())
	}
}

// sparseThreshold returns the row count at which a spilled page is worth defragmenting.
func (p *Store) sparseThreshold(class int) int { return p.slots(class) / 4 }

// eachSpilled calls f for the live rows of a spilled page. Unreadable rows are skipped and stay indexed; a lookup of
// one falls back to Pebble.
func (p *Store) eachSpilled(n int, f func(hash uint64, s slotRef, b []byte)) {
	g := p.all[n]
	p.file.ReadPage(g.filePos-1, g.nextUnused, slotSizes[g.class], func(slot int, b []byte) {
		if b[0] == 0 { // free slot
			return
		}
		s := makeRef(n, slot)
		if hash := maphash.Bytes(p.seed, slotKey(b)); p.index.has(hash, s) {
			f(hash, s, b)
		}
	})
}

// Defragment moves the remaining rows of sparse spilled pages back into memory, so that they spill again in denser
// pages.
func (p *Store) Defragment() {
	for _, n := range p.sparse {
		if g := &p.all[n]; g.filePos == 0 || g.taken > p.sparseThreshold(g.class) { // the page number was reused
			continue
		}
		p.eachSpilled(n, func(hash uint64, s slotRef, b []byte) {
			if to, ok := p.alloc(p.all[n].class); ok {
				copy(p.at(to), b)
				p.at(to)[0] = slotOccupied | slotInPebble
				p.removeSpilled(hash, s)
				p.index.add(hash, to)
			}
		})
	}
	p.sparse = p.sparse[:0]
}

// indexBytes estimates the memory used by the index and page metadata, including that of spilled rows.
func (p *Store) indexBytes() int64 {
	return int64(p.index.taken)*indexBytesPerRow + int64(len(p.all)-len(p.vacant))*int64(unsafe.Sizeof(page{}))
}

// TrimIndex drops spilled pages, round-robin, while the index uses more than about four fifths of size, the memory of
// the whole state store. The share is high because a byte of index saves more Pebble reads than a byte of rows.
func (p *Store) TrimIndex(size int64) {
	for range p.all {
		if p.indexBytes() <= size/16*13 {
			return
		}
		if p.spillHand++; p.spillHand >= len(p.all) {
			p.spillHand = 0
		}
		if p.all[p.spillHand].filePos > 0 {
			p.eachSpilled(p.spillHand, func(hash uint64, s slotRef, _ []byte) {
				p.removeSpilled(hash, s)
				p.dropped = true
			})
		}
	}
}
