package state

import (
	"container/heap"
	"math"
	"slices"
)

// A Clock is what a row's deadline is measured by.
type Clock byte

// The clocks. Rows that expire and timers go by the same time, but not by the
// same rules.
const (
	Expiry    Clock = iota // the watermark: the row is forgotten
	EventTime              // the watermark: a timer
	WallTime               // the engine's clock: a timer
	clocks
)

// A Deadline is when something is to be done about a row.
type Deadline struct {
	Clock Clock
	At    int64 // ms
}

// deadlines lead to rows in the order in which they are due, then of their
// keys: to those in the cache by a heap, to those that only Pebble has by
// hints, laid out clock ‖ time ‖ row key. A hint may be stale: its row may be
// due at another time by now, or be gone.
type deadlines[V any] struct {
	of     func(*Row[V]) (Deadline, bool)
	heaps  [clocks]dues[V]
	dead   [clocks]int    // about how many entries of a heap are of no row
	hints  [clocks]string // no hint that leads to a row outside the cache is less
	hinted [clocks]bool   // there may be such hints
	stale  []string       // hints to delete
}

// An appointment is what a row with a deadline has to remember.
type appointment struct {
	queued, hinted bool     // there is an entry in a heap; a hint in Pebble
	entry, hint    Deadline // what they say
}

// A dueRow is an entry of a heap.
type dueRow[V any] struct {
	at  int64
	row *Row[V]
}

// hintKey is where Pebble has the hint that leads to a row.
func hintKey(d Deadline, rowKey string) string {
	b := make([]byte, 0, 9+len(rowKey))
	return string(append(appendSortable(append(b, byte(d.Clock)), d.At), rowKey...))
}

// open looks for the first hint of each clock.
func (d *deadlines[V]) open(p *Partition) error {
	for c := range clocks {
		err := p.scan(indexKind, string([]byte{byte(c)}), string([]byte{byte(c) + 1}), func(k, _ []byte) (bool, error) {
			d.hinted[c], d.hints[c] = true, string(k)
			return false, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// deadline is when a row is due, if it ever is.
func (d *deadlines[V]) deadline(r *Row[V]) (Deadline, bool) {
	if r.Deleted {
		return Deadline{}, false
	}
	return d.of(r)
}

// enter enters a row that has changed, or was loaded, among those to be due. An
// entry for an earlier time is left where it is: once that has come, the row is
// entered again.
func (d *deadlines[V]) enter(r *Row[V]) {
	at, ok := d.deadline(r)
	if !ok {
		return
	}
	if r.due == nil {
		r.due = &appointment{}
	}
	if a := r.due; a.queued && a.entry.Clock == at.Clock && a.entry.At <= at.At {
		return
	} else if a.queued {
		d.bury(a.entry.Clock)
	}
	r.due.queued, r.due.entry = true, at
	heap.Push(&d.heaps[at.Clock], dueRow[V]{at.At, r})
}

// leave forgets a row that leaves the cache.
func (d *deadlines[V]) leave(r *Row[V]) {
	a := r.due
	if a == nil {
		return
	}
	if a.queued {
		a.queued = false
		d.bury(a.entry.Clock)
	}
	if a.hinted && !r.Deleted {
		if k, c := hintKey(a.hint, r.key), a.hint.Clock; !d.hinted[c] || k < d.hints[c] {
			d.hinted[c], d.hints[c] = true, k
		}
	}
}

// bury notes that an entry of a heap has become one of no row, and drops such
// entries when half of the heap is.
func (d *deadlines[V]) bury(c Clock) {
	if d.dead[c]++; d.dead[c] <= 1024 || d.dead[c] <= len(d.heaps[c])/2 {
		return
	}
	d.heaps[c] = slices.DeleteFunc(d.heaps[c], func(e dueRow[V]) bool { return !e.isLive(c) })
	heap.Init(&d.heaps[c])
	d.dead[c] = 0
}

// isLive tells an entry from one that another has taken the place of.
func (e dueRow[V]) isLive(c Clock) bool {
	return e.row.due.queued && e.row.due.entry == Deadline{c, e.at}
}

// next is a time before which nothing is due by a clock; MaxInt64 for never.
func (d *deadlines[V]) next(c Clock) int64 {
	at := int64(math.MaxInt64)
	if len(d.heaps[c]) > 0 {
		at = d.heaps[c][0].at
	}
	if d.hinted[c] {
		at = min(at, hintTime(d.hints[c]))
	}
	return at
}

func hintTime(hint string) int64 { return fromSortable(hint[1:]) }

// isDue reports whether something may be due by a clock.
func (d *deadlines[V]) isDue(c Clock, time int64) bool {
	return (len(d.heaps[c]) > 0 || d.hinted[c]) && d.next(c) <= time
}

// first returns the row that is due first by a clock, if it is due at that time,
// and else nil. It stays first until it is changed, or dismissed.
func (d *deadlines[V]) first(s *KeyValue[V], c Clock, time int64) (*Row[V], int64, error) {
	for d.isDue(c, time) {
		if len(d.heaps[c]) == 0 || d.hinted[c] && d.hints[c] <= hintKey(Deadline{c, d.heaps[c][0].at}, d.heaps[c][0].row.key) {
			if err := d.follow(s, c, time); err != nil {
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
		d.enter(top.row)
	}
	return nil, 0, nil
}

// dismiss lets a row that is first wait until it is changed, or read again.
func (d *deadlines[V]) dismiss(r *Row[V]) {
	heap.Pop(&d.heaps[r.due.entry.Clock])
	r.due.queued = false
}

// followAtOnce is how many hints are followed at a time.
const followAtOnce = 1000

// follow loads the rows that some of the hints lead to that are due by a clock.
func (d *deadlines[V]) follow(s *KeyValue[V], c Clock, time int64) error {
	var found []string
	next, more := "", false
	err := s.part.scan(indexKind, d.hints[c], string([]byte{byte(c) + 1}), func(k, _ []byte) (bool, error) {
		if len(found) >= followAtOnce || hintTime(string(k)) > time {
			next, more = string(k), true
			return false, nil
		}
		found = append(found, string(k))
		return true, nil
	})
	if err != nil {
		return err
	}
	d.hints[c], d.hinted[c] = next, more
	b := s.part.newBatch()
	for _, hint := range found {
		r, err := s.find([]byte(hint[9:]))
		if err != nil {
			return b.discard(err)
		}
		if r == nil || r.due == nil || !r.due.hinted {
			d.stale = append(d.stale, hint)
		} else if now := hintKey(r.due.hint, r.key); now != hint {
			d.stale = append(d.stale, hint)
			// Where rows were to live for less time when this one was written, there is no other hint that leads to it.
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

// loaded is told of a row that was read from Pebble: there is a hint that leads
// to it.
func (d *deadlines[V]) loaded(r *Row[V]) {
	if at, ok := d.of(r); ok {
		r.due = &appointment{hinted: true, hint: at}
	}
}

// wrote keeps the hint beside a row that goes to Pebble, or is deleted there.
func (d *deadlines[V]) wrote(b *batch, r *Row[V]) error {
	at, ok := d.deadline(r)
	if a := r.due; a != nil && a.hinted {
		if ok && a.hint == at {
			return nil
		}
		a.hinted = false
		if err := b.delete(indexKind, hintKey(a.hint, r.key)); err != nil {
			return err
		}
	}
	if !ok {
		return nil
	}
	if r.due == nil {
		r.due = &appointment{}
	}
	r.due.hinted, r.due.hint = true, at
	return b.set(indexKind, hintKey(at, r.key), nil)
}

// drop deletes hints that were found to be stale. One that has become true
// again meanwhile stays.
func (d *deadlines[V]) drop(s *KeyValue[V], b *batch) error {
	for _, hint := range d.stale {
		if r := s.rows[hint[9:]]; r != nil && r.due != nil && r.due.hinted && hintKey(r.due.hint, r.key) == hint {
			continue
		}
		if err := b.delete(indexKind, hint); err != nil {
			return err
		}
	}
	d.stale = d.stale[:0]
	return nil
}

// dues is a heap.
type dues[V any] []dueRow[V]

func (h dues[V]) Len() int { return len(h) }
func (h dues[V]) Less(i, j int) bool {
	if h[i].at != h[j].at {
		return h[i].at < h[j].at
	}
	return h[i].row.key < h[j].row.key
}
func (h dues[V]) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *dues[V]) Push(x any)   { *h = append(*h, x.(dueRow[V])) }
func (h *dues[V]) Pop() any {
	n := len(*h) - 1
	x := (*h)[n]
	(*h)[n] = dueRow[V]{}
	*h = (*h)[:n]
	return x
}
