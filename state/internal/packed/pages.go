package state

import (
	"encoding/binary"
	"slices"
)

// pages are memory for rows that are packed.
type pages struct {
	size   int // of a page, in bytes
	all    []page
	vacant []int            // numbers of pages that were given back
	spare  [][]byte         // memory of the last of those
	open   [classes][]int32 // pages with room
	count  int              // of pages in memory
	hand   int              // of the clock that chooses pages to be given back
}

// A page has slots of one size.
type page struct {
	mem     []byte // nil if it is in the file, or there is no such page
	at      int64  // one more than its place in the file; 0 if it is not there
	class   int
	taken   int   // slots
	fresh   int   // slots from here on were never used
	free    int   // one more than the first of those that are free again; they lead to each other
	waiting int   // rows
	since   int64 // they wait since that commit or later
	open    bool  // it is among those with room
}

// Pages are as large as suits the memory that a database may take: a store of few rows has one for each size that its rows have.
const (
	pageBytes = 16 << 10 // at most
	leastPage = 256
	mostPages = 1<<(spotBits-placeBits) - 1 // that the index can tell apart: 8 GB of a store and partition
	spares    = 32                          // so many pages' memory is kept for others
)

// slotSizes are the sizes of slots. What is larger is not packed.
var slotSizes = [...]int{
	32, 40, 48, 56, 64, 72, 80, 88, 96, 112, 128, 144, 160, 192, 224, 256, 320, 384, 448, 512, 640, 768, 1024, 1280, 1536, 2048, 3072, 4096,
}

const classes = len(slotSizes)

// pageSize is the size of pages in a database that may take so much memory.
func pageSize(memoryLimit int64) int {
	size := leastPage
	for size < pageBytes && int64(size)*16384 < memoryLimit {
		size *= 2
	}
	return size
}

func (p *pages) at(s spot) []byte {
	g := &p.all[s.page()]
	size := slotSizes[g.class]
	return g.mem[s.place()*size : (s.place()+1)*size]
}

// slots is how many a page has.
func (p *pages) slots(class int) int { return p.size / slotSizes[class] }

// take finds a free slot.
func (p *pages) take(class int) (spot, bool) {
	if len(p.open[class]) == 0 && !p.add(class) {
		return 0, false
	}
	last := len(p.open[class]) - 1
	n := int(p.open[class][last])
	g := &p.all[n]
	place := g.free - 1
	if place >= 0 {
		g.free = int(binary.LittleEndian.Uint16(g.mem[place*slotSizes[class]+1:]))
	} else {
		place = g.fresh
		g.fresh++
	}
	if g.taken++; g.free == 0 && g.fresh == p.slots(class) {
		g.open, p.open[class] = false, p.open[class][:last]
	}
	return spotOf(n, place), true
}

// add adds a page.
func (p *pages) add(class int) bool {
	n := len(p.all)
	if v := len(p.vacant); v > 0 {
		n, p.vacant = p.vacant[v-1], p.vacant[:v-1]
	} else if n == mostPages {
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
func (p *pages) free(s spot) {
	g, b := &p.all[s.page()], p.at(s)
	b[0] = 0
	binary.LittleEndian.PutUint16(b[1:], uint16(g.free))
	g.free = s.place() + 1
	g.taken--
	if !g.open {
		g.open = true
		p.open[g.class] = append(p.open[g.class], int32(s.page()))
	}
}

// shut lets nothing more into a page.
func (p *pages) shut(n int) {
	g := &p.all[n]
	if g.open {
		i := slices.Index(p.open[g.class], int32(n))
		p.open[g.class] = slices.Delete(p.open[g.class], i, i+1)
	}
	g.open = true // or what is freed there would open it
}

// release gives back a page that is shut and empty, or none of whose rows is looked for any more.
func (p *pages) release(n int) {
	if p.all[n].mem != nil {
		p.unload(n)
	}
	p.all[n] = page{}
	p.vacant = append(p.vacant, n)
}

// unload gives the memory of a page back.
func (p *pages) unload(n int) {
	g := &p.all[n]
	if len(p.spare) < spares {
		p.spare = append(p.spare, g.mem)
	}
	g.mem = nil
	p.count--
}

// each calls f with the taken slots of a page.
func (p *pages) each(n int, f func(s spot, b []byte)) {
	g := &p.all[n]
	if g.mem == nil {
		return
	}
	size := slotSizes[g.class]
	for place := range g.fresh {
		if b := g.mem[place*size : (place+1)*size]; b[0] != 0 {
			f(spotOf(n, place), b)
		}
	}
}

// choose shuts pages of n bytes, in turn, and returns their numbers.
func (p *pages) choose(n int64) (chosen []int) {
	for range p.all {
		if int64(len(chosen)*p.size) >= n {
			break
		}
		if p.hand++; p.hand >= len(p.all) {
			p.hand = 0
		}
		if p.all[p.hand].mem != nil {
			chosen = append(chosen, p.hand)
			p.shut(p.hand)
		}
	}
	return chosen
}
