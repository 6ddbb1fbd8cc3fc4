package store

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/store/packed"
)

// A spillFile implements packed.SpillFile. Pebble holds the same rows, but a lookup there probes many sstables and
// decompresses a block. The file is only a cache: after an error, reads fall back to Pebble. It is deleted when the
// partition is released.
//
// The store's goroutine uses it, and holds the partition's read lock during I/O.
type spillFile struct {
	part    *Partition
	file    vfs.File // nil until the first write
	path    string
	stride  int64 // bytes per page, including checksums
	pages   int64 // number of pages allocated in the file
	vacant  []int64
	failed  bool
	pageBuf []byte // scratch
	slotBuf []byte // scratch
}

// checksumBytes is the size of the checksum that follows each slot in the file.
const checksumBytes = 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// spillFactor limits the total size of spill files, as a multiple of Pebble's memory limit. The limit doubles while the
// disk has four times that much space free.
const spillFactor = 8

// reserveSpill reserves n bytes of the spill quota and reports whether it could. The caller must eventually subtract
// them from d.spilled.
func (d *DB) reserveSpill(n int64) bool {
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

// newSpill replaces the partition's spill file with an empty one.
func (p *Partition) newSpill(pageSize int) *spillFile {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spill.remove()
	p.spill = &spillFile{part: p, stride: int64(pageSize + pageSize/packed.MinSlotSize*checksumBytes)}
	return p.spill
}

// Usable implements packed.SpillFile.
func (f *spillFile) Usable() bool { return !f.failed }

// open creates the file if necessary and reports whether it is open. The caller holds the partition's mutex.
func (f *spillFile) open() bool {
	if f.file != nil || f.failed || !f.part.held {
		return f.file != nil
	}
	err := f.create()
	f.disableOnError(err)
	return err == nil
}

var errTooManySpillFiles = errors.New("the state cache's spill files have used their share of the limit of open files; " +
	"raise the process's limit, as with ulimit -n")

func (f *spillFile) create() (err error) {
	d := f.part.db
	if f.path, err = d.scratchFile(".dbtmp"); err != nil {
		return err
	}
	if d.spillFiles.Add(1) > int64(d.openFiles.spill) {
		err = errTooManySpillFiles
	} else {
		f.file, err = d.health.fs.OpenReadWrite(f.path, "spill")
	}
	if err != nil {
		d.spillFiles.Add(-1)
	}
	return err
}

// disableOnError logs the first error and disables further writes.
func (f *spillFile) disableOnError(err error) {
	if err == nil || f.failed {
		return
	}
	f.failed = true
	f.part.db.log.Warn("cannot use the state cache's disk spill file; rows that do not fit in memory will be read from Pebble, "+
		"which is slower",
		"store", f.part.name, "partition", f.part.number, "path", f.path, "error", err)
}

// WritePage implements packed.SpillFile.
func (f *spillFile) WritePage(mem []byte, slot int) (at int64, ok bool) {
	if !f.Usable() || f.part.db.health.firstFailure() != nil { // a failed database must not write to disk
		return 0, false
	}
	f.part.mu.RLock()
	defer f.part.mu.RUnlock()
	if !f.open() {
		return 0, false
	}
	if v := len(f.vacant); v > 0 {
		at, f.vacant = f.vacant[v-1], f.vacant[:v-1]
	} else if f.part.db.reserveSpill(f.stride) {
		at = f.pages
		f.pages++
	} else {
		return 0, false
	}
	f.pageBuf = f.pageBuf[:0]
	for ; len(mem) >= slot; mem = mem[slot:] {
		f.pageBuf = append(f.pageBuf, mem[:slot]...)
		f.pageBuf = binary.LittleEndian.AppendUint32(f.pageBuf, crc32.Checksum(mem[:slot], castagnoli))
	}
	if _, err := f.file.WriteAt(f.pageBuf, at*f.stride); err != nil {
		f.disableOnError(err)
		f.vacant = append(f.vacant, at)
		return 0, false
	}
	return at, true
}

// FreePage implements packed.SpillFile.
func (f *spillFile) FreePage(at int64) { f.vacant = append(f.vacant, at) }

// ReadSlot implements packed.SpillFile.
func (f *spillFile) ReadSlot(at int64, index, size int) []byte {
	f.slotBuf = slices.Grow(f.slotBuf[:0], size+checksumBytes)[:size+checksumBytes]
	if !f.read(f.slotBuf, at*f.stride+int64(index*len(f.slotBuf))) {
		return nil
	}
	return f.verify(f.slotBuf)
}

// ReadPage implements packed.SpillFile.
func (f *spillFile) ReadPage(at int64, n, size int, fn func(index int, b []byte)) {
	size += checksumBytes
	f.pageBuf = slices.Grow(f.pageBuf[:0], n*size)[:n*size]
	if !f.read(f.pageBuf, at*f.stride) {
		return
	}
	for index := range n {
		if b := f.verify(f.pageBuf[index*size : (index+1)*size]); b != nil {
			fn(index, b)
		}
	}
}

func (f *spillFile) read(b []byte, at int64) bool {
	f.part.mu.RLock()
	defer f.part.mu.RUnlock()
	if !f.open() {
		return false
	}
	_, err := f.file.ReadAt(b, at)
	f.disableOnError(err)
	return err == nil
}

// verify returns a slot without its checksum, or nil if the checksum does not match.
func (f *spillFile) verify(b []byte) []byte {
	slot := b[:len(b)-checksumBytes]
	if crc32.Checksum(slot, castagnoli) != binary.LittleEndian.Uint32(b[len(slot):]) {
		return nil
	}
	return slot
}

// remove deletes the file. The caller holds the partition's mutex.
func (f *spillFile) remove() {
	if f == nil || f.file == nil {
		return
	}
	_ = f.file.Close()
	_ = f.part.db.health.fs.Remove(f.path) // on error, the next startup removes it
	f.part.db.spillFiles.Add(-1)
	f.part.db.spilled.Add(-f.pages * f.stride)
	f.file, f.failed = nil, true
}
