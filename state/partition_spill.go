package state

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A spill is a file for pages of packed rows that there is no memory for. Pebble holds those rows too, but to find one there, it
// looks into many tables and decompresses a block. Nothing depends on the file: what cannot be written to it or read from it is
// Pebble's alone, and when the partition is released it is deleted.
//
// A nil one takes nothing.
type spill struct {
	part   *Partition
	file   vfs.File // nil if there is none yet
	path   string
	stride int64 // bytes of a page
	pages  int64 // that the file has room for
	vacant []int64
	failed bool
	page   []byte // scratch
	one    []byte // scratch
}

// sumBytes is what follows each slot in the file: a checksum.
const sumBytes = 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// spillShare is how large all files may become, in times of what Pebble may have of the memory; twice as large where the disk has
// room for four times as much besides.
const spillShare = 8

// maySpill takes so much of the disk for a file, if it may, which somebody must then give back.
func (d *DB) maySpill(n int64) bool {
	switch total := d.spilled.Add(n); {
	case total <= d.spillLimit:
		return true
	case total <= 2*d.spillLimit:
		if u, err := d.fs.GetDiskUsage(d.dir); err == nil && int64(u.AvailBytes/4) >= d.spillLimit {
			return true
		}
	}
	d.spilled.Add(-n)
	return false
}

// newSpill returns a file of pages of a size, in the place of one that the partition had.
func (p *Partition) newSpill(pageSize int) *spill {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spill.remove()
	p.spill = &spill{part: p, stride: int64(pageSize + pageSize/slotSizes[0]*sumBytes)}
	return p.spill
}

func (f *spill) usable() bool { return f != nil && !f.failed }

// open makes the file, unless it is there, and reports whether it is. The partition's mutex is held.
func (f *spill) open() bool {
	if f.file != nil || f.failed || !f.part.held {
		return f.file != nil
	}
	path, err := f.part.db.scratchFile(".dbtmp")
	if err == nil {
		f.path = path
		f.file, err = f.part.db.fs.OpenReadWrite(path, "spill")
	}
	f.note(err)
	return err == nil
}

// note lets a file that fails be used no more.
func (f *spill) note(err error) {
	if err == nil || f.failed {
		return
	}
	f.failed = true
	f.part.db.log.Warn("rows for which there is no memory are read from Pebble, which takes longer: the file for them failed",
		"store", f.part.name, "partition", f.part.number, "path", f.path, "error", err)
}

// put writes a page, and returns its place.
func (f *spill) put(mem []byte, slot int) (at int64, ok bool) {
	if !f.usable() || f.part.db.health.why() != nil { // after a failure nothing is written any more
		return 0, false
	}
	f.part.mu.RLock()
	defer f.part.mu.RUnlock()
	if !f.open() {
		return 0, false
	}
	if v := len(f.vacant); v > 0 {
		at, f.vacant = f.vacant[v-1], f.vacant[:v-1]
	} else if f.part.db.maySpill(f.stride) {
		at = f.pages
		f.pages++
	} else {
		return 0, false
	}
	f.page = f.page[:0]
	for ; len(mem) >= slot; mem = mem[slot:] {
		f.page = append(f.page, mem[:slot]...)
		f.page = binary.LittleEndian.AppendUint32(f.page, crc32.Checksum(mem[:slot], castagnoli))
	}
	if _, err := f.file.WriteAt(f.page, at*f.stride); err != nil {
		f.note(err)
		f.vacant = append(f.vacant, at)
		return 0, false
	}
	return at, true
}

// free gives back the place of a page.
func (f *spill) free(at int64) { f.vacant = append(f.vacant, at) }

// slot reads a slot of a page; it returns nil if it cannot. The result is good until the next call.
func (f *spill) slot(at int64, place, size int) []byte {
	f.one = slices.Grow(f.one[:0], size+sumBytes)[:size+sumBytes]
	if !f.read(f.one, at*f.stride+int64(place*len(f.one))) {
		return nil
	}
	return f.sound(f.one)
}

// each calls fn with the first n slots of a page, those that are taken, as far as they can be read.
func (f *spill) each(at int64, n, size int, fn func(place int, b []byte)) {
	size += sumBytes
	f.page = slices.Grow(f.page[:0], n*size)[:n*size]
	if !f.read(f.page, at*f.stride) {
		return
	}
	for place := range n {
		if b := f.sound(f.page[place*size : (place+1)*size]); b != nil && b[0] != 0 {
			fn(place, b)
		}
	}
}

func (f *spill) read(b []byte, at int64) bool {
	f.part.mu.RLock()
	defer f.part.mu.RUnlock()
	if !f.open() {
		return false
	}
	_, err := f.file.ReadAt(b, at)
	f.note(err)
	return err == nil
}

// sound returns a slot without its checksum, nil if that is wrong.
func (f *spill) sound(b []byte) []byte {
	slot := b[:len(b)-sumBytes]
	if crc32.Checksum(slot, castagnoli) != binary.LittleEndian.Uint32(b[len(slot):]) {
		return nil
	}
	return slot
}

// remove deletes the file. The partition's mutex is held.
func (f *spill) remove() {
	if f == nil || f.file == nil {
		return
	}
	_ = f.file.Close()
	_ = f.part.db.fs.Remove(f.path) // or the next start does
	f.part.db.spilled.Add(-f.pages * f.stride)
	f.file, f.failed = nil, true
}
