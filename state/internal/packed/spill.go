package state

import (
	"hash/maphash"
	"unsafe"
)

// spills reports whether there are pages that can go to a file, and rows with them.
func (p *packed) spills() bool { return p != nil && p.count > 0 && p.file.usable() }

// spill moves a page to the file that is shut and whose rows Pebble holds, and reports whether it could.
func (p *packed) spill(n int) bool {
	g := &p.all[n]
	if g.taken == 0 {
		p.release(n)
		return true
	}
	at, ok := p.file.put(g.mem[:g.fresh*slotSizes[g.class]], slotSizes[g.class]) // beyond are slots of pages that had the memory before
	if !ok {
		return false
	}
	g.at = at + 1
	p.unload(n)
	return true
}

// drop forgets a page in memory whose rows Pebble holds.
func (p *packed) drop(n int) {
	p.each(n, func(s spot, b []byte) {
		p.index.remove(maphash.Bytes(p.seed, keyIn(b)), s)
		p.lost = true
	})
	p.release(n)
}

// leave forgets a row of a page in the file.
func (p *packed) leave(hash uint64, s spot) {
	p.index.remove(hash, s)
	g := &p.all[s.page()]
	g.taken--
	switch g.taken {
	case 0:
		p.file.free(g.at - 1)
		p.release(s.page())
	case p.few(g.class):
		p.thin = append(p.thin, s.page())
	}
}

// few is of how many rows a page in the file is too large a place.
func (p *packed) few(class int) int { return p.slots(class) / 4 }

// eachLeft calls f with the rows of a page in the file that have not left it. If it cannot be read, nothing is known of them; they
// stay, and whoever looks for one asks Pebble.
func (p *packed) eachLeft(n int, f func(hash uint64, s spot, b []byte)) {
	g := p.all[n]
	p.file.each(g.at-1, g.fresh, slotSizes[g.class], func(place int, b []byte) {
		s := spotOf(n, place)
		if hash := maphash.Bytes(p.seed, keyIn(b)); p.index.has(hash, s) {
			f(hash, s, b)
		}
	})
}

// gather takes the last rows of pages in the file back into memory, from where they go to it closer together.
func (p *packed) gather() {
	for _, n := range p.thin {
		if g := &p.all[n]; g.at == 0 || g.taken > p.few(g.class) { // it is another page by now
			continue
		}
		p.eachLeft(n, func(hash uint64, s spot, b []byte) {
			if to, ok := p.take(p.all[n].class); ok {
				copy(p.at(to), b)
				p.at(to)[0] = isTaken | isKnown
				p.leave(hash, s)
				p.index.add(hash, to)
			}
		})
	}
	p.thin = p.thin[:0]
}

// leads is about how much memory leads to rows, in memory or not.
func (p *packed) leads() int64 {
	return int64(p.index.taken)*indexedBytes + int64(len(p.all)-len(p.vacant))*int64(unsafe.Sizeof(page{}))
}

// forgetSome forgets pages in the file, in turn, while what leads to rows takes more than four fifths of the memory for them: it
// saves more than what it leads to would in its place.
func (p *packed) forgetSome(size int64) {
	for range p.all {
		if p.leads() <= size/16*13 {
			return
		}
		if p.tail++; p.tail >= len(p.all) {
			p.tail = 0
		}
		if p.all[p.tail].at > 0 {
			p.eachLeft(p.tail, func(hash uint64, s spot, _ []byte) {
				p.leave(hash, s)
				p.lost = true
			})
		}
	}
}
