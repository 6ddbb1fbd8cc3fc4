package packed

import (
	"encoding/binary"
	"slices"
)

// pages is a slab allocator for slots.
type pages struct {
	size   int // page size in bytes
	all    []page
	vacant []int               // page numbers available for reuse
	spare  [][]byte            // page buffers available for reuse
	open   [numClasses][]int32 // pages with free slots, by size class
	count  int                 // number of pages in memory
	hand   int                 // round-robin cursor of ChooseVictims
}

// A page has slots of one size.
type page struct {
	mem        []byte // nil if the page is spilled or vacant
	filePos    int64  // position in the spill file + 1; 0 if not spilled
	class      int
	taken      int   // number of occupied slots
	nextUnused int   // slots from here on were never used
	free       int   // head of the free slot list + 1; 0 if the list is empty
	unwritten  int   // number of rows that are not up to date in Pebble
	since      int64 // lower bound for the commit of their oldest change
	open       bool  // listed in pages.open, or sealed
}

// Page limits. The page size scales with the memory limit, because even a small store needs one page per size class in
// use.
const (
	maxPageSize   = 16 << 10
	MinPageSize   = 256
	maxPages      = 1<<(refBits-slotBits) - 1 // addressable by the index: 8 GB per store partition
	maxSparePages = 32
)

// MinSlotSize is the size of the smallest slot, in bytes.
const MinSlotSize = 32

// slotSizes lists the size classes in bytes. Larger rows are not packed.
var slotSizes = [...]int{
	MinSlotSize, 40, 48, 56, 64, 72, 80, 88, 96, 112, 128, 144, 160, 192, 224, 256,
	320, 384, 448, 512, 640, 768, 1024, 1280, 1536, 2048, 3072, 4096,
}

const numClasses = len(slotSizes)

// PageSizeFor returns the page size for a database with the given memory limit.
func PageSizeFor(memoryLimit int64) int {
	size := MinPageSize
	for size < maxPageSize && int64(size)*16384 < memoryLimit {
		size *= 2
	}
	return size
}

func (p *pages) at(s slotRef) []byte {
	g := &p.all[s.page()]
	size := slotSizes[g.class]
	return g.mem[s.slot()*size : (s.slot()+1)*size]
}

// slots returns the number of slots per page of a size class.
func (p *pages) slots(class int) int { return p.size / slotSizes[class] }

// alloc allocates a slot. It fails if the page limit is reached.
func (p *pages) alloc(class int) (slotRef, bool) {
	if len(p.open[class]) == 0 && !p.add(class) {
		return 0, false
	}
	last := len(p.open[class]) - 1
	n := int(p.open[class][last])
	g := &p.all[n]
	slot := g.free - 1
	if slot >= 0 {
		g.free = int(binary.LittleEndian.Uint16(g.mem[slot*slotSizes[class]+1:]))
	} else {
		slot = g.nextUnused
		g.nextUnused++
	}
	if g.taken++; g.free == 0 && g.nextUnused == p.slots(class) {
		g.open, p.open[class] = false, p.open[class][:last]
	}
	return makeRef(n, slot), true
}

// add adds a page.
func (p *pages) add(class int) bool {
	n := len(p.all)
	if v := len(p.vacant); v > 0 {
		n, p.vacant = p.vacant[v-1], p.vacant[:v-1]
	} else if n == maxPages {
		return false
	} else {
		p.all = append(p.all, page{})
	}
	var mem []byte
	if s := len(p.spare); s > 0 {
		mem, p.spare = p.spare[s-1], p.spare[:s-1]
	} else {
		mem = make([]byte, p.size)
	}
	p.all[n] = page{mem: mem, class: class, open: true}
	p.open[class] = append(p.open[class], int32(n))
	p.count++
	return true
}

// free empties a slot.
func (p *pages) free(s slotRef) {
	g, b := &p.all[s.page()], p.at(s)
	b[0] = 0
	binary.LittleEndian.PutUint16(b[1:], uint16(g.free))
	g.free = s.slot() + 1
	g.taken--
	if !g.open {
		g.open = true
		p.open[g.class] = append(p.open[g.class], int32(s.page()))
	}
}

// seal stops allocations from page n.
func (p *pages) seal(n int) {
	g := &p.all[n]
	if g.open {
		i := slices.Index(p.open[g.class], int32(n))
		p.open[g.class] = slices.Delete(p.open[g.class], i, i+1)
	}
	g.open = true // keeps free from listing the page again
}

// release frees a sealed page that has no indexed rows.
func (p *pages) release(n int) {
	if p.all[n].mem != nil {
		p.unload(n)
	}
	p.all[n] = page{}
	p.vacant = append(p.vacant, n)
}

// unload frees the memory of a page.
func (p *pages) unload(n int) {
	g := &p.all[n]
	if len(p.spare) < maxSparePages {
		p.spare = append(p.spare, g.mem)
	}
	g.mem = nil
	p.count--
}

// each calls f for the occupied slots of page n, if it is in memory.
func (p *pages) each(n int, f func(s slotRef, b []byte)) {
	g := &p.all[n]
	if g.mem == nil {
		return
	}
	size := slotSizes[g.class]
	for slot := range g.nextUnused {
		if b := g.mem[slot*size : (slot+1)*size]; b[0] != 0 {
			f(makeRef(n, slot), b)
		}
	}
}

// ChooseVictims selects pages totaling n bytes, round-robin, and stops allocating from them. The caller must pass them
// to WritePages and then to EvictPage.
func (p *pages) ChooseVictims(n int64) (chosen []int) {
	for range p.all {
		if int64(len(chosen)*p.size) >= n {
			break
		}
		if p.hand++; p.hand >= len(p.all) {
			p.hand = 0
		}
		if p.all[p.hand].mem != nil {
			chosen = append(chosen, p.hand)
			p.seal(p.hand)
		}
	}
	return chosen
}
