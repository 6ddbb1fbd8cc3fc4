// Package spill provides FIFO queues of byte entries that share one memory budget and one scratch file.
//
// The file is never synced and has no name, so its contents end with the process. The caller must be able to get the entries again, as
// a task does from its repartition topic. A pool and its queues belong to one goroutine.
package spill

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"slices"
	"syscall"

	"github.com/weirstream/weir/internal/data/disk"
)

// Pool is the memory budget and the scratch file of a set of queues. Their buffers stay within the limit, unless a single entry is larger.
// Not counted are about 100 bytes for each Queue, and 4 bytes for each 32 KiB of the file.
type Pool struct {
	file     scratchFile
	limit    int64
	bytes    int64    // the sum of Queue.held
	holders  []*Queue // the queues that have buffers, in no order
	nonEmpty int      // the number of queues that have entries

	isMemoryOnly bool // see ProbeFile
}

// NewPool returns a pool that creates its file in dir when it first exceeds limit bytes. If dir is empty, there is no file and no limit.
func NewPool(dir string, limit int64) *Pool {
	if dir == "" {
		limit = math.MaxInt64
	}
	return &Pool{file: scratchFile{dir: dir}, limit: limit}
}

// NewQueue returns an empty queue. Call its Clear method before abandoning it.
func (p *Pool) NewQueue() *Queue { return &Queue{pool: p} }

// WrapFile lets a test inject faults into the file. Call it before the first Push.
func (p *Pool) WrapFile(wrap func(File) File) { p.file.wrap = wrap }

// ProbeFile checks that the directory is writable. If not, it returns the reason, and the pool keeps all entries in memory. Push then
// succeeds beyond the limit, so the caller must remove entries while the pool IsFull. Call it before the first Push.
//
// It ignores a failure that can be transient, such as a full disk. Push reports that one if it persists until the file is needed.
func (p *Pool) ProbeFile() error {
	file, err := disk.CreateScratch(p.file.dir, filePrefix)
	if isUnwritable(err) {
		p.isMemoryOnly = true
		return err
	}
	if err == nil {
		_ = file.Close() // it is empty
	}
	return nil
}

// isUnwritable reports whether err says that a directory is missing or read-only.
func isUnwritable(err error) bool {
	isMissing := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
	return isMissing || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
}

// IsFull reports whether the pool has exceeded its limit, and has no file to move entries to.
func (p *Pool) IsFull() bool { return p.isMemoryOnly && p.bytes > p.limit }

// keepsSpareBuffers reports whether an empty queue may keep its buffer. A pool without a file evicts nothing, so those could fill it.
func (p *Pool) keepsSpareBuffers() bool { return !p.isMemoryOnly || p.bytes <= p.limit/4 }

// Bytes returns the memory that the buffers of all queues take.
func (p *Pool) Bytes() int64 { return p.bytes }

// Spilled returns the size of the entries that are in the file now.
func (p *Pool) Spilled() int64 { return p.file.stored }

// SpilledTotal returns how many bytes have been written to the file.
func (p *Pool) SpilledTotal() int64 { return p.file.written }

// Close deletes the file. Afterwards, only Len and Clear may be called on the queues.
func (p *Pool) Close() error { return p.file.close() }

// maxBuffer returns a buffer size at which every queue can have one for reading and one for writing, with room to spare.
func (p *Pool) maxBuffer() int {
	return int(min(p.limit/int64(4*(p.nonEmpty+1)), pageSize))
}

// makeRoom evicts queues if a new buffer would exceed the limit. It frees a further quarter of the budget, so that it sorts rarely.
func (p *Pool) makeRoom(size int) error {
	room := p.limit - int64(size) - bufferOverhead
	if p.bytes <= room || p.isMemoryOnly {
		return nil
	}
	slices.SortFunc(p.holders, func(a, b *Queue) int { return cmp.Compare(a.evictionPriority(), b.evictionPriority()) })
	for i, q := range p.holders {
		q.holderIndex = int32(i)
	}
	for len(p.holders) > 0 && p.bytes > room-p.limit/4 {
		if err := p.holders[len(p.holders)-1].evict(); err != nil {
			return err
		}
	}
	return nil
}

// A buffer holds encoded entries. It is only appended to and never reused, because callers keep slices of it.
type buffer struct {
	data []byte
	read int // the bytes before this index were popped
	next *buffer
}

// bufferOverhead is the memory of a buffer struct and of an element of Pool.holders.
const bufferOverhead = 64

func (b *buffer) unread() []byte { return b.data[b.read:] }
func (b *buffer) cost() int64    { return int64(cap(b.data)) + bufferOverhead }

// allocate returns an empty buffer that counts as held by q. Call makeRoom first.
func (p *Pool) allocate(q *Queue, size int) *buffer {
	if q.held == 0 {
		q.holderIndex = int32(len(p.holders))
		p.holders = append(p.holders, q)
	}
	b := &buffer{data: make([]byte, 0, size)}
	q.held += b.cost()
	p.bytes += b.cost()
	return b
}

// release undoes allocate.
func (p *Pool) release(q *Queue, b *buffer) {
	q.held -= b.cost()
	p.bytes -= b.cost()
	if q.held > 0 {
		return
	}
	last := len(p.holders) - 1
	moved := p.holders[last]
	moved.holderIndex = q.holderIndex
	p.holders[q.holderIndex] = moved
	p.holders = slices.Delete(p.holders, last, last+1)
}
