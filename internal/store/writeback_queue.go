package store

import (
	"slices"

	"github.com/weirstream/weir/internal/store/keys"
)

// A writeQueue holds the rows that are not yet written to Pebble, ordered by the commit of their oldest unwritten
// change. Rows can be removed from any position.
type writeQueue struct {
	entries []queueEntry
	head    int   // index of the first live entry, or len(entries)
	trimmed int64 // number of entries dropped from the front
	count   int
}

type queueEntry struct {
	row   *rowBase // nil once removed
	since int64
}

func (q *writeQueue) len() int { return q.count }

// first returns the oldest row and its commit, or nil if the queue is empty.
func (q *writeQueue) first() (*rowBase, int64) {
	if q.count == 0 {
		return nil, 0
	}
	p := q.entries[q.head]
	return p.row, p.since
}

// upTo appends the rows queued at or before commit, oldest first, until the result has limit elements.
func (q *writeQueue) upTo(commit int64, limit int, to []keys.Item[*rowBase]) []keys.Item[*rowBase] {
	for i := q.head; i < len(q.entries) && len(to) < limit; i++ {
		switch p := q.entries[i]; {
		case p.row == nil:
		case p.since > commit:
			return to
		default:
			to = append(to, keys.Item[*rowBase]{Value: p.row})
		}
	}
	return to
}

// after returns the first row queued after position pos, or nil.
func (q *writeQueue) after(pos int64) *rowBase {
	for i := max(pos-q.trimmed, int64(q.head)); i < int64(len(q.entries)); i++ {
		if r := q.entries[i].row; r != nil {
			return r
		}
	}
	return nil
}

// end returns the last position assigned.
func (q *writeQueue) end() int64 { return q.trimmed + int64(len(q.entries)) }

func (q *writeQueue) push(r *rowBase, since int64) {
	q.entries = append(q.entries, queueEntry{r, since})
	q.count++
	r.queuePos = q.trimmed + int64(len(q.entries)) // never 0
}

// since returns the commit at which r was queued.
func (q *writeQueue) since(r *rowBase) int64 { return q.entries[r.queuePos-q.trimmed-1].since }

func (q *writeQueue) remove(r *rowBase) {
	q.entries[r.queuePos-q.trimmed-1] = queueEntry{}
	q.count--
	r.queuePos = 0
	for q.head < len(q.entries) && q.entries[q.head].row == nil {
		q.head++
	}
	if q.head >= 1024 && q.head*2 >= len(q.entries) {
		n := copy(q.entries, q.entries[q.head:])
		clear(q.entries[n:])
		q.entries, q.trimmed, q.head = q.entries[:n], q.trimmed+int64(q.head), 0
		if cap(q.entries) > 1<<14 && n < cap(q.entries)/4 {
			q.entries = slices.Clone(q.entries)
		}
	}
}

// compact frees the entries of removed rows. The others keep their order, but get new positions.
func (q *writeQueue) compact() {
	old := q.entries[q.head:]
	*q = writeQueue{entries: make([]queueEntry, 0, 2*q.count), trimmed: q.end()}
	for _, e := range old {
		if e.row != nil {
			q.push(e.row, e.since)
		}
	}
}
