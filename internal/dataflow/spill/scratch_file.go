package spill

import (
	"io"
	"math/bits"
	"os"

	"github.com/weirstream/weir/internal/data/disk"
)

// pageSize is the unit in which queues get file space. The file is sparse, so a short queue takes only the disk blocks that it has written.
const pageSize = 32 << 10

const filePrefix = "spill-"

// File is the part of os.File that a pool uses.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Truncate sets the length of the file in bytes.
	Truncate(size int64) error
}

// A chain is a sequence of bytes in linked pages. An empty chain has no pages.
type chain struct {
	first, last int32
	start       int64 // the offset in the first page
	size        int64
}

// scratchFile stores chains. It uses the lowest free page first, so that the end of the file becomes free and can be truncated.
type scratchFile struct {
	dir  string
	wrap func(File) File // nil except in tests
	file File            // nil until a write needs it
	err  error           // the first failure

	next      []int32  // for each page, the next one of its chain
	used      []uint64 // a bit for each page; the last word is not zero
	firstFree int      // the words of used before this index are full
	pages     int      // the file is no longer than this

	stored  int64 // the size of all chains
	written int64
}

// append adds b to the end of a chain. After a failure, the chain is unchanged.
func (f *scratchFile) append(c *chain, b []byte) error {
	grown := *c
	for rest := b; len(rest) > 0; {
		if err := f.open(); err != nil {
			return err
		}
		offset := (grown.start + grown.size) % pageSize
		if offset == 0 {
			f.addPage(&grown)
		}
		n := min(int64(len(rest)), pageSize-offset)
		if _, err := f.file.WriteAt(rest[:n], int64(grown.last)*pageSize+offset); err != nil {
			return f.fail(err)
		}
		grown.size += n
		rest = rest[n:]
	}
	*c = grown
	f.stored += int64(len(b))
	f.written += int64(len(b))
	return nil
}

// read fills b from the start of a chain.
func (f *scratchFile) read(c chain, b []byte) error {
	if f.err != nil {
		return f.err
	}
	for page, offset := c.first, c.start; len(b) > 0; page, offset = f.next[page], 0 {
		n := min(int64(len(b)), pageSize-offset)
		if _, err := f.file.ReadAt(b[:n], int64(page)*pageSize+offset); err != nil {
			return f.fail(err)
		}
		b = b[n:]
	}
	return nil
}

// discard removes the first n bytes of a chain.
func (f *scratchFile) discard(c *chain, n int64) {
	f.stored -= n
	c.size -= n
	for c.start += n; c.start >= pageSize; c.start -= pageSize {
		page := c.first
		c.first = f.next[page]
		f.freePage(page)
	}
	if c.size == 0 && c.start > 0 {
		f.freePage(c.first)
		c.start = 0
	}
}

func (f *scratchFile) addPage(c *chain) {
	for f.firstFree < len(f.used) && ^f.used[f.firstFree] == 0 {
		f.firstFree++
	}
	if f.firstFree == len(f.used) {
		f.used = append(f.used, 0)
		f.next = append(f.next, make([]int32, 64)...)
		f.pages = max(f.pages, len(f.next))
	}
	bit := bits.TrailingZeros64(^f.used[f.firstFree])
	f.used[f.firstFree] |= 1 << bit
	page := int32(64*f.firstFree + bit)
	if c.size == 0 {
		c.first = page
	} else {
		f.next[c.last] = page
	}
	c.last = page
}

func (f *scratchFile) freePage(page int32) {
	f.used[page/64] &^= 1 << (page % 64)
	f.firstFree = min(f.firstFree, int(page/64))
	words := len(f.used)
	for words > 0 && f.used[words-1] == 0 {
		words--
	}
	f.used = f.used[:words]
	f.next = f.next[:64*words]
	if f.err == nil && f.pages > len(f.next) {
		f.shrink()
	}
}

// maxTruncatedPages limits one truncation. Freeing the scattered blocks of very many short queues at once can outlast a transaction.
const maxTruncatedPages = 512

// shrink returns free pages at the end of the file to the system. A large file that is empty is closed in the background instead.
func (f *scratchFile) shrink() {
	f.pages = max(len(f.next), f.pages-maxTruncatedPages)
	if len(f.next) == 0 && f.pages > 0 {
		go f.file.Close()
		f.file, f.pages = nil, 0
		return
	}
	_ = f.file.Truncate(int64(f.pages) * pageSize) // if this fails, the space is still reused
}

// open creates the file if necessary.
func (f *scratchFile) open() error {
	if f.file != nil || f.err != nil {
		return f.err
	}
	file, err := disk.CreateScratch(f.dir, filePrefix)
	if err != nil {
		return f.fail(err)
	}
	f.file = file
	if f.wrap != nil {
		f.file = f.wrap(file)
	}
	return nil
}

func (f *scratchFile) fail(err error) error {
	if f.err == nil {
		f.err = &Error{Dir: f.dir, Spilled: f.stored, Err: err}
	}
	return f.err
}

func (f *scratchFile) close() error {
	_ = f.fail(os.ErrClosed)
	file := f.file
	if file == nil {
		return nil
	}
	f.file = nil
	return file.Close()
}
