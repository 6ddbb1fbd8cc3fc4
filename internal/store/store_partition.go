package store

import (
	"errors"
	"sync"
)

// A Partition is a handle to the on-disk data of one partition of a state store. A task obtains exclusive use of it
// from [DB.Lease]. Writes fail after [Partition.Release].
type Partition struct {
	db        *DB
	desc      Descriptor
	prefix    []byte
	name      string
	number    int32
	log       [16]byte // topic ID of the changelog
	mark      Mark     // newest changelog record that rows may reflect
	savedMark Mark     // the mark last written to Pebble

	mu   sync.RWMutex // guards held; writes and gets hold the read lock, so Release waits for them
	held bool

	joins  *joinFiles     // nil until openJoinFiles
	spill  *spillFile     // nil if there is none
	reader pebbleIterator // iterator reused by get, or nil
	seek   []byte         // scratch

	view View
}

// The kinds of keys within a partition's range.
const (
	rowKind      = 'r' // rows, by row key
	indexKind    = 'i' // time index entries
	positionKind = 'p' // the changelog position and other metadata
)

var errLeaseReleased = errors.New("the partition lease was released, so this task no longer owns the state; " +
	"if a goroutine of your processor uses a state variable, move that use into Process or a timer callback; " +
	"otherwise report this as a bug in Weir")

// Name returns the name of the state store that this partition belongs to.
func (p *Partition) Name() string { return p.name }

// Number returns the zero-based index of this partition within its state store.
func (p *Partition) Number() int32 { return p.number }

// Release ends the exclusive use of the store partition that [DB.Lease] granted, so that another task can open it. It
// waits for reads and writes in progress. Later writes fail.
func (p *Partition) Release() {
	p.mu.Lock()
	held := p.held
	p.held = false
	p.closeReader()
	p.spill.remove()
	if held {
		p.retireJoinCaches()
	}
	p.mu.Unlock()
	if held {
		p.view.release()
		p.db.release(p.prefix)
	}
}

func (p *Partition) key(kind byte, k string) []byte {
	b := make([]byte, 0, len(p.prefix)+1+len(k))
	b = append(append(b, p.prefix...), kind)
	return append(b, k...)
}

// upperBound returns the exclusive Pebble bound for hi. An empty hi includes all keys of the kind.
func (p *Partition) upperBound(kind byte, hi string) []byte {
	if hi == "" {
		return p.key(kind+1, "")
	}
	return p.key(kind, hi)
}

// scan calls f for the keys of one kind in [lo, hi), in order, until f returns false. An empty hi is unbounded. Keys
// are passed without their prefix, and f must not retain its arguments.
func (p *Partition) scan(kind byte, lo, hi string, f func(k, v []byte) (bool, error)) error {
	return p.walk(kind, lo, hi, false, f)
}

// walk is scan in either direction.
func (p *Partition) walk(kind byte, lo, hi string, backward bool, f func(k, v []byte) (bool, error)) (err error) {
	it, err := iterate(p, kind, lo, hi)
	if err != nil {
		return p.storageError("read rows", err)
	}
	// f may run user code that panics, and Pebble cannot close while an iterator is open.
	defer func() {
		if closeErr := it.Close(); closeErr != nil {
			err = errors.Join(err, p.storageError("read rows", closeErr))
		}
	}()
	begin, next := it.First, it.Next
	if backward {
		begin, next = it.Last, it.Prev
	}
	for ok := begin(); ok; ok = next() {
		v, err := it.ValueAndErr()
		if err != nil {
			return p.storageError("read rows", err)
		}
		more, err := f(it.Key()[len(p.prefix)+1:], v)
		if err != nil || !more {
			return err
		}
	}
	return nil
}

// last returns the greatest key of a kind, and whether there is any.
func (p *Partition) last(kind byte) (string, bool, error) { return p.lastBelow(kind, "") }

// lastBelow returns the greatest key of a kind that is less than hi ("" for the
// end), and whether there is any.
func (p *Partition) lastBelow(kind byte, hi string) (string, bool, error) {
	it, err := iterate(p, kind, "", hi)
	if err != nil {
		return "", false, p.storageError("read rows", err)
	}
	k, ok := "", it.Last()
	if ok {
		k = string(it.Key()[len(p.prefix)+1:])
	}
	if err := it.Close(); err != nil {
		return "", false, p.storageError("read rows", err)
	}
	return k, ok, nil
}

// Rows calls f with the key and encoded value of every stored row, in key order. It is used for consistency checks.
func (p *Partition) Rows(f func(key, row []byte) error) error {
	if !p.desc.usesJoinFiles() {
		return p.scan(rowKind, "", "", func(k, v []byte) (bool, error) { return true, f(k, v) })
	}
	files, err := p.openJoinFiles()
	if err != nil {
		return err
	}
	var failed error
	err = files.sorted(func(key string, row []byte) bool {
		failed = f([]byte(key), row)
		return failed == nil
	})
	return errors.Join(err, failed)
}

// Clear atomically deletes all local rows of the store partition and its saved changelog offset.
func (p *Partition) Clear() error {
	p.mark, p.savedMark = Mark{}, Mark{}
	b := p.newBatch()
	// After each range tombstone, Pebble sorts all those in its memtable again. With one for each empty partition, a first start would take
	// time in the square of their number.
	if !p.isEmpty() {
		b.clear()
	}
	if p.desc.usesJoinFiles() {
		p.joins = nil
		b.onCommit = func() { p.db.retireJoinFiles(p.prefix) }
	}
	return b.commit(nil)
}

func (p *Partition) fail(op string, err error) error {
	return &Error{Store: p.name, Partition: p.number, Doing: op, Err: err}
}

// A batch collects writes to one partition. Without a WAL, batches survive a
// crash as a prefix of the order in which they were committed.
type batch struct {
	p   *Partition
	b   pebbleBatch
	key []byte

	onCommit func() // if set, runs after a successful commit, while the lease is still held
}

func (p *Partition) newBatch() *batch { return &batch{p: p, b: pebbleOf(p.db).NewBatch()} }

func (b *batch) dbKey(kind byte, k string) []byte {
	b.key = append(append(append(b.key[:0], b.p.prefix...), kind), k...)
	return b.key
}

// Pebble's batches return errors only for keys or values beyond 4 GiB.
func (b *batch) set(kind byte, k string, v []byte) error { return b.b.Set(b.dbKey(kind, k), v, nil) }
func (b *batch) delete(kind byte, k string) error        { return b.b.Delete(b.dbKey(kind, k), nil) }

// deleteRange deletes the keys of a kind from lo (included) to hi (excluded; ""
// for the end).
func (b *batch) deleteRange(kind byte, lo, hi string) error {
	return b.b.DeleteRange(b.p.key(kind, lo), b.p.upperBound(kind, hi), nil)
}

func (b *batch) clear() error {
	return b.b.DeleteRange(b.p.prefix, append(append([]byte{}, b.p.prefix...), 0xff), nil)
}

// discard closes the batch without committing it and returns err.
func (b *batch) discard(err error) error { return errors.Join(err, b.b.Close()) }

// targetBatchBytes is the size at which a batch is committed. Pebble sorts batches larger than half a memtable
// separately, which is slower.
const targetBatchBytes = 128 << 10

// commitIfFull commits the batch and starts a new one once it reaches targetBatchBytes.
func (b *batch) commitIfFull() error {
	if b.b.Len() < targetBatchBytes {
		return nil
	}
	err := b.commit(nil)
	b.b = pebbleOf(b.p.db).NewBatch()
	return err
}

// commit applies the batch, together with pos if it is not nil. It fails if the lease was released.
func (b *batch) commit(pos *Position) error {
	if pos != nil {
		at := Position{pos.Offset, pos.Wall, b.p.log}
		if err := b.set(positionKind, b.p.positionKey(), at.encode()); err != nil {
			return b.discard(err)
		}
	}
	if err := b.setMark(); err != nil {
		return b.discard(err)
	}
	b.p.mu.RLock()
	defer b.p.mu.RUnlock()
	if !b.p.held {
		return b.discard(b.p.fail("write", errLeaseReleased))
	}
	if err := b.p.db.health.commit(b.b); err != nil {
		return b.p.storageError("write", err)
	}
	b.p.savedMark = b.p.mark
	b.p.closeReader() // the iterator would not see this batch
	b.p.view.written()
	if b.onCommit != nil {
		b.onCommit()
	}
	return nil
}
