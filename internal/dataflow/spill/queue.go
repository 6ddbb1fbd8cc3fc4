package spill

import (
	"errors"
	"math"
)

// Queue is a FIFO queue of byte entries. Its older entries may be in the pool's file, and the newer ones are in memory.
type Queue struct {
	pool   *Pool
	length int

	onDisk   chain
	cache    *buffer // a copy of the start of onDisk, which may end within an entry; or nil
	headSize int     // the encoded size of the first entry of onDisk; 0 until that has been read and verified
	skipped  int32   // entries that were popped while headSize was unknown; the next Peek removes them

	holderIndex int32 // the index in Pool.holders, if held > 0
	held        int64 // the cost of all buffers

	// The entries after onDisk. Only the last buffer can be without any: it is kept for its spare capacity.
	first, last *buffer
}

// shortQueueBuffer is the size up to which the buffers of a queue grow although it stays short.
const shortQueueBuffer = 4 << 10

var errEmpty = errors.New("spill: Peek on an empty queue")

// Len returns the number of entries.
func (q *Queue) Len() int { return q.length }

// Push appends a copy of entry, which must be smaller than 2 GiB. If it fails, it returns an *Error and has appended nothing.
func (q *Queue) Push(entry []byte) error {
	size := headerSize + len(entry)
	if q.last == nil || cap(q.last.data)-len(q.last.data) < size {
		if err := q.grow(size); err != nil {
			return err
		}
	}
	q.last.data = appendEntry(q.last.data, entry)
	if q.length == 0 {
		q.pool.nonEmpty++
	}
	q.length++
	return nil
}

// grow appends a buffer of at least the given size.
func (q *Queue) grow(atLeast int) error {
	wanted := 2 * q.held
	if q.first == q.last {
		wanted = min(wanted, shortQueueBuffer)
	}
	if q.first != nil && len(q.first.unread()) == 0 {
		q.dropFirstBuffer()
	}
	size := max(atLeast, int(min(wanted, int64(q.pool.maxBuffer()))))
	if err := q.pool.makeRoom(size); err != nil {
		return err
	}
	b := q.pool.allocate(q, size)
	if q.last == nil {
		q.first = b
	} else {
		q.last.next = b
	}
	q.last = b
	return nil
}

// Peek returns the first entry of a queue that is not empty. The bytes are never overwritten. Keeping them keeps a buffer of up to
// 32 KiB in memory, outside the budget.
func (q *Queue) Peek() ([]byte, error) {
	if q.length == 0 {
		return nil, errEmpty
	}
	for {
		head := q.first
		if q.onDisk.size > 0 {
			if err := q.cacheHead(); err != nil {
				return nil, err
			}
			head = q.cache
		}
		if q.skipped == 0 {
			return firstEntry(head.unread()), nil
		}
		q.skipped--
		q.removeHead()
	}
}

// Pop removes the first entry, if there is one.
func (q *Queue) Pop() {
	if q.length == 0 {
		return
	}
	isSizeKnown := q.onDisk.size == 0 || q.headSize > 0
	switch {
	case isSizeKnown:
		q.removeHead()
	case q.length == 1:
		q.Clear()
		return
	default:
		q.skipped++
	}
	q.length--
	if q.length == 0 {
		q.pool.nonEmpty--
	}
}

// Clear removes all entries, and returns the queue's memory and file space to the pool. The queue stays usable.
func (q *Queue) Clear() {
	q.dropCache()
	for q.first != nil {
		q.dropFirstBuffer()
	}
	q.pool.file.discard(&q.onDisk, q.onDisk.size)
	if q.length > 0 {
		q.pool.nonEmpty--
	}
	*q = Queue{pool: q.pool}
}

// removeHead removes the first stored entry, whose size must be known.
func (q *Queue) removeHead() {
	if q.onDisk.size == 0 {
		b := q.first
		b.read += encodedSize(b.unread())
		isWorthKeeping := b == q.last && cap(b.data) <= shortQueueBuffer && q.pool.keepsSpareBuffers()
		if b.read == len(b.data) && !isWorthKeeping {
			q.dropFirstBuffer()
		}
		return
	}
	q.pool.file.discard(&q.onDisk, int64(q.headSize))
	if q.cache != nil {
		q.cache.read += q.headSize
		if !hasWholeEntry(q.cache.unread()) {
			q.dropCache()
		}
	}
	q.headSize = 0
}

// cacheHead ensures that the cache starts with a whole, verified entry.
func (q *Queue) cacheHead() error {
	if q.cache != nil && q.headSize > 0 {
		return nil
	}
	for size := max(q.pool.maxBuffer(), q.headSize, headerSize); q.cache == nil; {
		if err := q.fillCache(int(min(int64(size), q.onDisk.size))); err != nil {
			return err
		}
		size = encodedSize(q.cache.data)
		if size > len(q.cache.data) {
			q.dropCache()
		}
		if int64(size) > q.onDisk.size {
			return q.pool.file.fail(errCorrupt)
		}
	}
	if !hasValidChecksum(q.cache.unread()) {
		q.dropCache()
		return q.pool.file.fail(errCorrupt)
	}
	q.headSize = encodedSize(q.cache.unread())
	return nil
}

func (q *Queue) fillCache(size int) error {
	if err := q.pool.makeRoom(size); err != nil {
		return err
	}
	q.cache = q.pool.allocate(q, size)
	q.cache.data = q.cache.data[:size]
	err := q.pool.file.read(q.onDisk, q.cache.data)
	if err != nil {
		q.dropCache()
	}
	return err
}

// evictionPriority is highest for an empty queue, which needs no write, and then for the one that frees the most memory.
func (q *Queue) evictionPriority() int64 {
	if q.length == 0 {
		return math.MaxInt64
	}
	return q.held
}

// evict moves all entries to the file and releases all buffers.
func (q *Queue) evict() error {
	q.dropCache()
	for q.first != nil {
		entries := q.first.unread()
		setChecksums(entries)
		if err := q.pool.file.append(&q.onDisk, entries); err != nil {
			return err
		}
		q.dropFirstBuffer()
	}
	return nil
}

func (q *Queue) dropCache() {
	if q.cache != nil {
		q.pool.release(q, q.cache)
		q.cache = nil
	}
}

func (q *Queue) dropFirstBuffer() {
	q.pool.release(q, q.first)
	q.first = q.first.next
	if q.first == nil {
		q.last = nil
	}
}
