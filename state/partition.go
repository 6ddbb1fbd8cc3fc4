package state

import (
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// A Partition is the range of the database that one store owns for one
// partition number. Its lease is held by one task at a time; after Release
// nothing can be written through it any more.
type Partition struct {
	db     *DB
	desc   Descriptor
	prefix []byte
	name   string
	number int32
	log    [16]byte // the id of the changelog's topic
	mark   Mark     // the last record of it that rows may stand for
	marked Mark     // the same, as far as Pebble has it

	mu   sync.RWMutex // held for reading by each write and get, so that Release waits for it
	held bool

	spill  *spill   // nil if there is none
	reader iterator // of get; nil if there is none
	seek   []byte   // scratch

	view View
}

// The kinds of keys within a partition's range.
const (
	rowKind      = 'r' // rows: the store's own key
	indexKind    = 'i' // hints by time
	positionKind = 'p' // the changelog position
)

// Name is the store's name.
func (p *Partition) Name() string { return p.name }

// Number is the partition's number.
func (p *Partition) Number() int32 { return p.number }

// Release gives the lease up. What is under way ends first.
func (p *Partition) Release() {
	p.mu.Lock()
	held := p.held
	p.held = false
	p.closeReader()
	p.spill.remove()
	p.mu.Unlock()
	if held {
		p.view.end()
		p.db.release(p.prefix)
	}
}

// Follow says of which changelog the positions are that are written from now on:
// the id of its topic. Nothing else may use the partition meanwhile.
func (p *Partition) Follow(log [16]byte) { p.log = log }

func (p *Partition) key(kind byte, k string) []byte {
	b := make([]byte, 0, len(p.prefix)+1+len(k))
	b = append(append(b, p.prefix...), kind)
	return append(b, k...)
}

// end is the upper bound of a range of keys of one kind; "" for their end.
func (p *Partition) end(kind byte, hi string) []byte {
	if hi == "" {
		return p.key(kind+1, "")
	}
	return p.key(kind, hi)
}

// Position returns the recorded changelog position, and whether there is one.
func (p *Partition) Position() (Position, bool, error) {
	v, closer, err := pebbleOf(p.db).Get(p.key(positionKind, ""))
	if errors.Is(err, pebble.ErrNotFound) {
		return Position{}, false, nil
	} else if err != nil {
		return Position{}, false, p.broken("read the position", err)
	}
	defer closer.Close()
	pos, err := decodePosition(v)
	return pos, err == nil, err
}

// scan calls f with the keys (without prefix) and values of one kind from lo
// (included) to hi (excluded; "" for the end), in order, until it returns
// false. f must not keep them.
func (p *Partition) scan(kind byte, lo, hi string, f func(k, v []byte) (bool, error)) error {
	return p.walk(kind, lo, hi, false, f)
}

// walk is scan in either direction.
func (p *Partition) walk(kind byte, lo, hi string, backward bool, f func(k, v []byte) (bool, error)) (err error) {
	it, err := iterate(p, kind, lo, hi)
	if err != nil {
		return p.broken("read rows", err)
	}
	// f may run user code that panics, and Pebble cannot close while an iterator is open.
	defer func() {
		if closeErr := it.Close(); closeErr != nil {
			err = errors.Join(err, p.broken("read rows", closeErr))
		}
	}()
	begin, next := it.First, it.Next
	if backward {
		begin, next = it.Last, it.Prev
	}
	for ok := begin(); ok; ok = next() {
		v, err := it.ValueAndErr()
		if err != nil {
			return p.broken("read rows", err)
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
		return "", false, p.broken("read rows", err)
	}
	k, ok := "", it.Last()
	if ok {
		k = string(it.Key()[len(p.prefix)+1:])
	}
	if err := it.Close(); err != nil {
		return "", false, p.broken("read rows", err)
	}
	return k, ok, nil
}

// Rows calls f with every row's key and bytes in order, for audits.
func (p *Partition) Rows(f func(key, row []byte) error) error {
	return p.scan(rowKind, "", "", func(k, v []byte) (bool, error) { return true, f(k, v) })
}

// Clear removes every row and the position, in one batch.
func (p *Partition) Clear() error {
	p.mark, p.marked = Mark{}, Mark{}
	b := p.newBatch()
	b.clear()
	return b.commit(nil)
}

func (p *Partition) fail(what string, err error) error {
	return &Error{Store: p.name, Partition: p.number, Doing: what, Err: err}
}

// A batch collects writes to one partition. Without a WAL, batches survive a
// crash as a prefix of the order in which they were committed.
type batch struct {
	p   *Partition
	b   writes
	key []byte
}

func (p *Partition) newBatch() *batch { return &batch{p: p, b: pebbleOf(p.db).NewBatch()} }

func (b *batch) at(kind byte, k string) []byte {
	b.key = append(append(append(b.key[:0], b.p.prefix...), kind), k...)
	return b.key
}

// Pebble's batches return errors only for keys or values beyond 4 GiB.
func (b *batch) set(kind byte, k string, v []byte) error { return b.b.Set(b.at(kind, k), v, nil) }
func (b *batch) delete(kind byte, k string) error        { return b.b.Delete(b.at(kind, k), nil) }

// deleteRange deletes the keys of a kind from lo (included) to hi (excluded; ""
// for the end).
func (b *batch) deleteRange(kind byte, lo, hi string) error {
	return b.b.DeleteRange(b.p.key(kind, lo), b.p.end(kind, hi), nil)
}

func (b *batch) clear() error {
	return b.b.DeleteRange(b.p.prefix, append(append([]byte{}, b.p.prefix...), 0xff), nil)
}

// discard closes the batch unused because of err, which it returns.
func (b *batch) discard(err error) error { return errors.Join(err, b.b.Close()) }

// enough is how many bytes a batch should hold: Pebble sorts one that is larger
// than half a memtable by itself, which costs more.
const enough = 128 << 10

// spill commits what the batch holds, if that is enough, and lets it begin anew.
func (b *batch) spill() error {
	if b.b.Len() < enough {
		return nil
	}
	err := b.commit(nil)
	b.b = pebbleOf(b.p.db).NewBatch()
	return err
}

// commit applies the batch, with the position if there is one, while the lease
// is held.
func (b *batch) commit(pos *Position) error {
	if pos != nil {
		at := Position{pos.Offset, pos.Wall, b.p.log}
		if err := b.set(positionKind, "", at.encode()); err != nil {
			return b.discard(err)
		}
	}
	if err := b.setMark(); err != nil {
		return b.discard(err)
	}
	b.p.mu.RLock()
	defer b.p.mu.RUnlock()
	if !b.p.held {
		return b.discard(b.p.fail("write", errors.New("its lease was given up")))
	}
	if err := b.p.db.health.commit(b.b); err != nil {
		return b.p.broken("write", err)
	}
	b.p.marked = b.p.mark
	b.p.closeReader() // it does not see what was written
	b.p.view.written()
	return nil
}
