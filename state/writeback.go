package state

import (
	"errors"
	"fmt"
	"reflect"
	"sort"

	"github.com/weirstream/weir/serde"
)

// A Changelog takes the changes of one store and partition, in order.
type Changelog interface {
	// Append adds a change at an event time in ms. It copies what it is given. A
	// nil value deletes the key.
	Append(key string, value []byte, time int64)
}

// Writeback is the part that all stores share: which rows are dirty, which are
// committed and wait to be written, and up to which changelog position all
// have been. After an error the store must be thrown away.
type Writeback[V any] struct {
	part    *Partition
	log     Changelog
	serde   serde.Serde[V]
	session bool
	sizes   sizes
	sliced  bool                // its rows are of slices
	tells   bool                // Flush shows only rows whose value is another
	shows   func([]byte) []byte // the part of the value that counts there; nil: all

	dirty   []*Row[V]
	waiting queue[V]
	going   []keyed[*Row[V]] // scratch: rows on their way to Pebble
	doomed  []string         // row keys: Pebble may hold them, and they were closed
	ends    []end            // of commits, oldest first; the first is the present position's
	scratch []byte
	memo    headerMemo
	bytes   int64

	flushed   int64 // the commit of the last barrier
	committed int64 // the last commit
	closing   bool  // rows were closed since the last barrier

	hooks    hooks[V]
	segments segments
	packed   *packed // rows that have left the cache; nil if none may be packed
}

// hooks are what a kind of store adds. Each may be nil.
type hooks[V any] struct {
	start    func(rowKey string) int64         // the row's Start
	deadline func(*Row[V]) int64               // the watermark at which the row is closed for good
	wrote    func(*batch, *Row[V]) error       // a row goes to Pebble: adds what belongs beside it
	gone     func(*batch, *Row[V]) error       // a deletion goes to Pebble: the row can be forgotten, and what was beside it
	drop     func(*batch) error                // deletes what else has left the store
	edge     func() string                     // how far closings have come, kept with the commit
	passed   func(b *batch, edge string) error // everything up to a commit with that edge is in Pebble
	encoded  func(int64, *Row[V], []byte) bool // at a barrier: a row was encoded; reports whether it has left the cache
	flushed  func()                            // a barrier is over

	split func(commit int64, r *Row[V]) (changed bool, err error) // moves parts of a large row into other rows
}

// An end is where a commit left the changelog, and the closings.
type end struct {
	commit int64
	at     Position
	edge   string
}

func newWriteback[V any](p *Partition, log Changelog, s serde.Serde[V]) (Writeback[V], error) {
	pos, _, err := p.Position()
	w := Writeback[V]{part: p, log: log, serde: s, ends: []end{{at: pos}}, sizes: sizesOf(reflect.TypeFor[Row[V]](), reflect.TypeFor[V]())}
	w.segments.from = pos.Offset
	return w, err
}

// Touch marks the row as changed since the last barrier.
func (w *Writeback[V]) Touch(r *Row[V]) {
	if !r.status.has(dirty) {
		r.status = r.status&^asPacked | dirty
		w.dirty = append(w.dirty, r)
	}
}

// IsDirty reports whether a row changed since the last barrier.
func (w *Writeback[V]) IsDirty(r *Row[V]) bool { return r.status.has(dirty) }

// Dirty is the number of rows that changed since the last barrier.
func (w *Writeback[V]) Dirty() int { return len(w.dirty) }

// Bytes is about the memory that the store's cache takes.
func (w *Writeback[V]) Bytes() int64 { return w.bytes + w.packed.bytes() + w.part.view.bytes }

// Unwritten is the number of changes that Pebble does not hold yet.
func (w *Writeback[V]) Unwritten() int { return w.waiting.len() + w.packed.unwritten() + len(w.doomed) }

// Flush is the barrier of a commit: every dirty row is shown to visit, if there
// is one, in the order in which the rows were first changed, and then appended
// to the changelog. visit must not touch rows of this store. Commit numbers are
// positive and rise; within a commit Flush may be called more than once.
// Nothing may be closed between the last Flush of a commit and Committed.
func (w *Writeback[V]) Flush(commit int64, visit func(*Row[V]) error) error {
	if commit <= w.committed || commit < w.flushed {
		return w.part.fail("flush", fmt.Errorf("commit %d follows %d", commit, max(w.committed, w.flushed)))
	}
	w.flushed, w.closing = commit, false
	for i, r := range w.dirty {
		if i%atATime == 0 {
			clean(w.dirty[i:min(i+atATime, len(w.dirty))])
		}
		if r.status.has(dead) {
			continue
		}
		row, news, err := w.news(r)
		if err != nil {
			return err
		}
		if visit != nil && news {
			if err := visit(r); err != nil {
				return err
			}
		}
		if err := w.flush(commit, r, row); err != nil {
			return err
		}
	}
	clear(w.dirty)
	w.dirty = w.dirty[:0]
	if w.hooks.flushed != nil {
		w.hooks.flushed()
	}
	return nil
}

// atATime is for how many rows a barrier waits at a time. With many, each has left the processor's caches since it changed: what is
// done to several, and depends on none of them, has all fetched from memory at once.
const atATime = 32

// clean marks rows as not dirty.
func clean[V any](rows []*Row[V]) {
	for _, r := range rows {
		r.status &^= dirty
	}
}

// flush appends a row to the changelog. Its value is nil if it was not encoded yet.
func (w *Writeback[V]) flush(commit int64, r *Row[V], value []byte) error {
	if value == nil && !r.Deleted {
		var err error
		if value, err = w.encode(r); err != nil {
			return err
		}
	}
	if len(value) > maxRowBytes && w.hooks.split != nil {
		var err error
		if value, err = w.shrink(commit, r, value); err != nil {
			return err
		}
	}
	w.log.Append(r.key, value, r.Time)
	w.part.view.changed(r.key, value)
	if w.hooks.encoded != nil && w.hooks.encoded(commit, r, value) {
		return nil
	}
	w.resize(r, w.sizes.of(r.key, value))
	w.wait(commit, r)
	if w.hooks.deadline != nil {
		w.segments.flushed(w.hooks.deadline(r))
	}
	return nil
}

// wait queues a row to be written to Pebble. One that waits already keeps its
// place: the position must not pass the first of its changes.
func (w *Writeback[V]) wait(commit int64, r *Row[V]) {
	if r.place == 0 {
		w.waiting.push(r, commit)
	}
}

func (w *Writeback[V]) resize(r *Row[V], size int32) {
	w.bytes += int64(size - r.size)
	r.size = size
}

// encode returns the row's bytes, which are valid until the next call.
func (w *Writeback[V]) encode(r *Row[V]) ([]byte, error) {
	value, err := appendRow(w.scratch[:0], r, w.session, w.serde)
	if err != nil {
		return nil, w.part.fail(fmt.Sprintf("encode the value of key %q", r.key), err)
	}
	if w.sliced {
		value[1] |= isSlice
	}
	w.scratch = value
	return value, nil
}

// Committed tells that the commit is final and left the changelog at pos.
func (w *Writeback[V]) Committed(commit int64, pos Position) {
	pos.Offset = max(pos.Offset, w.ends[len(w.ends)-1].at.Offset) // less if nothing was appended
	e := end{commit: commit, at: pos}
	if w.hooks.edge != nil {
		e.edge = w.hooks.edge()
	}
	w.part.letGo()
	w.committed = commit
	w.ends = append(w.ends, e)
	w.segments.committed(pos.Offset)
	w.part.view.committed(commit)
	w.Show()
}

// WriteBehind writes up to limit rows to Pebble that have waited since commit due
// or longer, with the position that then holds, and returns how many. It deletes
// what was closed. It must be called when nothing has happened since the last
// commit.
func (w *Writeback[V]) WriteBehind(due int64, limit int) (int, error) {
	if !w.settled() {
		return 0, w.part.fail("write behind", fmt.Errorf("changes since commit %d are not committed", w.committed))
	}
	b := w.part.newBatch()
	n, err := w.fill(b, due, limit)
	if err != nil {
		return 0, b.discard(err)
	}
	pos, moved := w.position()
	if moved && w.hooks.passed != nil {
		if err := w.hooks.passed(b, w.ends[0].edge); err != nil {
			return 0, b.discard(err)
		}
	}
	if moved && w.hooks.deadline != nil {
		if err := w.segments.keep(b, w.waitOfRows(), pos.Offset); err != nil {
			return 0, b.discard(err)
		}
	}
	if b.b.Empty() && !moved {
		return n, b.b.Close()
	}
	return n, b.commit(&pos)
}

// waitOfRows is the deadline of a row of time 0.
func (w *Writeback[V]) waitOfRows() int64 { return w.hooks.deadline(&Row[V]{}) }

// settled reports whether nothing has happened since the last commit, so that
// every value in the cache is a committed one.
func (w *Writeback[V]) settled() bool {
	return len(w.dirty) == 0 && !w.closing && w.flushed <= w.committed
}

// fill adds the changes to write to a batch.
func (w *Writeback[V]) fill(b *batch, due int64, limit int) (n int, err error) {
	if err := w.deleteClosed(b); err != nil {
		return 0, err
	}
	w.going = w.waiting.upTo(due, limit, w.going[:0])
	defer func() { clear(w.going) }()
	sortKeyed(w.going, func(r *Row[V]) string { return r.key })
	for _, r := range w.going {
		if err := w.writeOut(b, r.of); err != nil {
			return n, err
		}
		n++
	}
	if n >= limit {
		return n, nil
	}
	packed, err := w.writePacked(b, due, limit-n)
	return n + packed, err
}

// writeOut writes a row that waits.
func (w *Writeback[V]) writeOut(b *batch, r *Row[V]) error {
	w.waiting.remove(r)
	if r.home != 0 {
		w.packed.settle(r.home - 1)
	}
	if err := w.write(b, r); err != nil {
		return err
	}
	return b.spill()
}

// deleteClosed deletes what was closed and has left the store. That comes before
// rows are written: one may have taken the place of one that was closed.
func (w *Writeback[V]) deleteClosed(b *batch) error {
	for _, k := range w.doomed {
		if err := b.delete(rowKind, k); err != nil {
			return err
		}
		if err := b.spill(); err != nil {
			return err
		}
	}
	clear(w.doomed)
	w.doomed = w.doomed[:0]
	if w.hooks.drop != nil {
		return w.hooks.drop(b)
	}
	return nil
}

// forget takes a closed row out of the books.
func (w *Writeback[V]) forget(r *Row[V]) {
	w.skip(r)
	w.resize(r, 0)
}

// skip notes that a row was closed: it need not be written any more.
func (w *Writeback[V]) skip(r *Row[V]) {
	r.status |= dead
	w.part.view.closed(r.key)
	if r.place != 0 {
		w.waiting.remove(r)
	}
}

func (w *Writeback[V]) write(b *batch, r *Row[V]) error {
	w.part.view.writing(r.key, r.Deleted)
	if r.Deleted {
		// Also when this process never put it: the row may be from before a restart.
		if w.hooks.gone != nil {
			if err := w.hooks.gone(b, r); err != nil {
				return err
			}
		}
		w.resize(r, 0)
		return b.delete(rowKind, r.key)
	}
	value, err := w.encode(r)
	if err != nil {
		return err
	}
	r.status |= written
	if w.hooks.wrote != nil {
		if err := w.hooks.wrote(b, r); err != nil {
			return err
		}
	}
	return b.set(rowKind, r.key, value)
}

// position is the changelog position up to which everything is in Pebble, and
// whether it is another than the one recorded last.
func (w *Writeback[V]) position() (Position, bool) {
	before := w.packed.since()
	if r, since := w.waiting.first(); r != nil {
		before = min(before, since)
	}
	n := sort.Search(len(w.ends), func(i int) bool { return w.ends[i].commit >= before })
	if n <= 1 { // not past the commit whose end is recorded already
		return w.ends[0].at, false
	}
	w.ends = append(w.ends[:0], w.ends[n-1:]...)
	return w.ends[0].at, true
}

// NeededFrom is the changelog offset before which no record matters any more
// once everything is closed that closes at the watermark or before. The
// watermark must be one at which, as of the last commit, it is.
func (w *Writeback[V]) NeededFrom(watermark int64) int64 { return w.segments.neededFrom(watermark) }

// errLayout is what a changelog leads to that was written for another layout.
var errLayout = errors.New("it was written for windows that are kept in another way (whole, or by slices, which depends on " +
	"whether the windows overlap, and on whether updates are asked for): give the operator another name, or reset the application")

// load decodes a row of Pebble into a new row.
func (w *Writeback[V]) load(key string, value []byte) (*Row[V], error) {
	r := &Row[V]{key: key}
	if err := w.decode(r, value); err != nil {
		return nil, err
	}
	return r, nil
}

// decode decodes a row of Pebble into one that has no more than its key.
func (w *Writeback[V]) decode(r *Row[V], value []byte) error {
	r.status, r.size = written, w.sizes.of(r.key, value)
	if w.hooks.start != nil {
		r.Start = w.hooks.start(r.key)
	}
	err := decodeRow(value, r, w.serde, &w.memo)
	if err == nil && w.sliced != (value[1]&isSlice != 0) {
		err = errLayout
	}
	if err != nil {
		return w.part.fail(fmt.Sprintf("decode the row of key %q", r.key), err)
	}
	if w.tells {
		r.Shown = w.told(value)
	}
	return nil
}
