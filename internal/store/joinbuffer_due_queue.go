package store

import "slices"

// A dueQueue is a min-heap of the cached rows of a Buffer, by due time and key. Its memory follows the number of those rows, however far
// their times are apart. The entries of evicted rows stay until they are first, or the majority.
type dueQueue[V any] struct {
	entries []dueEntry[V]
	dead    int // entries of evicted rows
}

type dueEntry[V any] struct {
	due   int64 // row.Last, so that most comparisons need not read the row
	row   *Row[V]
	group *Buffered[V] // the group that contains row
}

// minQueueCleanup is the number of dead or unused entries that are not worth removing.
const minQueueCleanup = 1024

func (e *dueEntry[V]) before(other *dueEntry[V]) bool {
	return e.due < other.due || e.due == other.due && e.row.key < other.row.key
}

func (q *dueQueue[V]) add(r *Row[V], group *Buffered[V]) {
	e, i := dueEntry[V]{r.Last, r, group}, len(q.entries)
	for q.entries = append(q.entries, e); i > 0 && e.before(&q.entries[(i-1)/2]); i = (i - 1) / 2 {
		q.entries[i] = q.entries[(i-1)/2]
	}
	q.entries[i] = e
}

// first returns the earliest entry, or false if there is none.
func (q *dueQueue[V]) first() (first dueEntry[V], ok bool) {
	for ; len(q.entries) > 0; q.dead-- {
		if e := q.entries[0]; !e.row.status.has(dead) {
			return e, true
		}
		q.remove()
	}
	return first, false
}

// remove removes the entry returned by first.
func (q *dueQueue[V]) remove() {
	h, n, i := q.entries, len(q.entries)-1, 0
	for child := 1; child < n; i, child = child, 2*child+1 {
		if child+1 < n && h[child+1].before(&h[child]) {
			child++
		}
		if !h[child].before(&h[n]) {
			break
		}
		h[i] = h[child]
	}
	h[i], h[n] = h[n], dueEntry[V]{}
	if q.entries = h[:n]; cap(h) > 4*n+minQueueCleanup {
		q.entries = slices.Clone(q.entries)
	}
}

// noteEvicted counts a row that has just been marked as dead.
func (q *dueQueue[V]) noteEvicted() {
	if q.dead++; q.dead <= max(minQueueCleanup, len(q.entries)/2) {
		return
	}
	all := q.entries
	q.entries, q.dead = make([]dueEntry[V], 0, len(all)/2), 0
	for _, e := range all {
		if !e.row.status.has(dead) {
			q.add(e.row, e.group)
		}
	}
}
