package store

import (
	"container/heap"
	"math"
	"slices"
)

// deadlines orders rows by deadline, then by key. Cached rows are found through a heap, and uncached rows through
// Pebble's time index, clock ‖ time ‖ row key. An index entry is stale if its row was rescheduled or deleted.
type deadlines struct {
	deadlineOf func(*rowBase) (Deadline, bool)
	heaps      [numClocks]deadlineHeap
	dead       [numClocks]int // approximate number of stale entries per heap
	cursors    [numClocks]indexCursor
	stale      []string // index entries to delete
}

// A deadlineState records where a row's deadline is registered.
type deadlineState struct {
	queued, indexed     bool     // the row has a heap entry; a time index entry
	queuedAt, indexedAt Deadline // the deadlines of those entries
}

// A dueRow is an entry of a deadlineHeap.
type dueRow struct {
	at  int64
	row *rowBase
}

// open finds the first index entry of each clock.
func (d *deadlines) open(p *Partition) error {
	for c := range numClocks {
		err := p.scan(indexKind, string([]byte{byte(c)}), string([]byte{byte(c) + 1}), func(k, _ []byte) (bool, error) {
			d.cursors[c] = indexCursor{true, string(k)}
			return false, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// deadline returns a row's deadline, or false if it has none.
func (d *deadlines) deadline(r *rowBase) (Deadline, bool) {
	if r.Deleted {
		return Deadline{}, false
	}
	return d.deadlineOf(r)
}

// schedule adds a changed or loaded row to the heap. An existing entry with an earlier time is kept; the row is
// rescheduled when that entry comes due.
func (d *deadlines) schedule(r *rowBase) {
	at, ok := d.deadline(r)
	if !ok {
		return
	}
	if r.due == nil {
		r.due = &deadlineState{}
	}
	if a := r.due; a.queued && a.queuedAt.Clock == at.Clock && a.queuedAt.At <= at.At {
		return
	} else if a.queued {
		d.noteStale(a.queuedAt.Clock)
	}
	r.due.queued, r.due.queuedAt = true, at
	heap.Push(&d.heaps[at.Clock], dueRow{at.At, r})
}

// unschedule invalidates the heap entry of a row that leaves the cache.
func (d *deadlines) unschedule(r *rowBase) {
	a := r.due
	if a == nil {
		return
	}
	if a.queued {
		a.queued = false
		d.noteStale(a.queuedAt.Clock)
	}
	if a.indexed && !r.Deleted {
		d.cursors[a.indexedAt.Clock].rewind(indexKey(a.indexedAt, r.key))
	}
}

// noteStale counts a stale heap entry, and purges stale entries once they are a quarter of all. Each keeps its row in memory.
func (d *deadlines) noteStale(c Clock) {
	if d.dead[c]++; d.dead[c] <= 1024 || d.dead[c] <= len(d.heaps[c])/4 {
		return
	}
	d.heaps[c] = slices.DeleteFunc(d.heaps[c], func(e dueRow) bool { return !e.isLive(c) })
	heap.Init(&d.heaps[c])
	d.dead[c] = 0
}

// isLive reports whether e is still its row's current entry.
func (e dueRow) isLive(c Clock) bool {
	return e.row.due.queued && e.row.due.queuedAt == Deadline{c, e.at}
}

// next returns a lower bound for the next deadline on clock c, or MaxInt64 if there is none.
func (d *deadlines) next(c Clock) int64 {
	at := int64(math.MaxInt64)
	if len(d.heaps[c]) > 0 {
		at = d.heaps[c][0].at
	}
	if d.cursors[c].valid {
		at = min(at, indexTime(d.cursors[c].from))
	}
	return at
}

// isDue reports whether a row may be due on clock c.
func (d *deadlines) isDue(c Clock, time int64) bool {
	return (len(d.heaps[c]) > 0 || d.cursors[c].valid) && d.next(c) <= time
}

// first returns the earliest row that is due on clock c at the given time, or nil. The row stays first until it is
// changed or dismissed.
func (d *deadlines) first(s *keyValue, c Clock, time int64) (*rowBase, int64, error) {
	for d.isDue(c, time) {
		if len(d.heaps[c]) == 0 || d.cursors[c].valid && d.cursors[c].from <= indexKey(Deadline{c, d.heaps[c][0].at}, d.heaps[c][0].row.key) {
			if err := d.loadDue(s, c, time); err != nil {
				return nil, 0, err
			}
			continue
		}
		top := d.heaps[c][0]
		if !top.isLive(c) {
			heap.Pop(&d.heaps[c])
			d.dead[c]--
			continue
		}
		if at, ok := d.deadline(top.row); ok && at == (Deadline{c, top.at}) {
			return top.row, top.at, nil
		}
		heap.Pop(&d.heaps[c])
		top.row.due.queued = false
		d.schedule(top.row)
	}
	return nil, 0, nil
}

// dismiss unschedules the first row until it is changed or reloaded.
func (d *deadlines) dismiss(r *rowBase) {
	heap.Pop(&d.heaps[r.due.queuedAt.Clock])
	r.due.queued = false
}

// loadDue loads the rows of up to indexBatchSize index entries that are due on clock c.
func (d *deadlines) loadDue(s *keyValue, c Clock, time int64) error {
	found, err := d.cursors[c].take(s.part, string([]byte{byte(c) + 1}), indexBatchSize, func(entry string) bool {
		return indexTime(entry) <= time
	})
	if err != nil {
		return err
	}
	b := s.part.newBatch()
	for _, entry := range found {
		r, err := s.find([]byte(entry[9:]))
		if err != nil {
			return b.discard(err)
		}
		if r == nil && s.cleared.hides(entry[9:]) {
			continue // deleteHidden deletes the entry
		}
		if r == nil || r.due == nil || !r.due.indexed {
			d.stale = append(d.stale, entry)
		} else if now := indexKey(r.due.indexedAt, r.key); now != entry {
			d.stale = append(d.stale, entry)
			// If the TTL has grown since the row was written, the stale entry was its only one.
			if err := b.set(indexKind, now, nil); err != nil {
				return b.discard(err)
			}
		}
	}
	if b.b.Empty() {
		return b.b.Close()
	}
	return b.commit(nil)
}

// onLoad records that a row read from Pebble has an index entry.
func (d *deadlines) onLoad(r *rowBase) {
	if at, ok := d.deadlineOf(r); ok {
		r.due = &deadlineState{indexed: true, indexedAt: at}
	}
}

// updateIndex updates the index entry of a row that b writes or deletes.
func (d *deadlines) updateIndex(b *batch, r *rowBase) error {
	at, ok := d.deadline(r)
	if a := r.due; a != nil && a.indexed {
		if ok && a.indexedAt == at {
			return nil
		}
		a.indexed = false
		if err := b.delete(indexKind, indexKey(a.indexedAt, r.key)); err != nil {
			return err
		}
	}
	if !ok {
		return nil
	}
	if r.due == nil {
		r.due = &deadlineState{}
	}
	r.due.indexed, r.due.indexedAt = true, at
	return b.set(indexKind, indexKey(at, r.key), nil)
}

// deleteStale deletes stale index entries, except those that have become valid again.
func (d *deadlines) deleteStale(s *keyValue, b *batch) error {
	for _, entry := range d.stale {
		if r := s.rows[entry[9:]]; r != nil && r.due != nil && r.due.indexed && indexKey(r.due.indexedAt, r.key) == entry {
			continue
		}
		if err := b.delete(indexKind, entry); err != nil {
			return err
		}
	}
	d.stale = d.stale[:0]
	return nil
}

// deadlineHeap is a min-heap ordered by deadline, then by key.
type deadlineHeap []dueRow

func (h deadlineHeap) Len() int { return len(h) }
func (h deadlineHeap) Less(i, j int) bool {
	if h[i].at != h[j].at {
		return h[i].at < h[j].at
	}
	return h[i].row.key < h[j].row.key
}
func (h deadlineHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *deadlineHeap) Push(x any)   { *h = append(*h, x.(dueRow)) }
func (h *deadlineHeap) Pop() any {
	n := len(*h) - 1
	x := (*h)[n]
	(*h)[n] = dueRow{}
	*h = (*h)[:n]
	return x
}
