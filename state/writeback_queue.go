package state

import "slices"

// A queue holds the rows that wait to be written to Pebble, in the order of the
// commits since which they do. Any of them may leave before its turn.
type queue[V any] struct {
	places []place[V]
	head   int   // the first that is taken; len(places) if none is
	gone   int64 // how many places were dropped from the front
	taken  int
}

type place[V any] struct {
	row   *Row[V] // nil once it has left
	since int64
}

func (q *queue[V]) len() int { return q.taken }

// first is the row that has waited longest, nil if none does, and since when.
func (q *queue[V]) first() (*Row[V], int64) {
	if q.taken == 0 {
		return nil, 0
	}
	p := q.places[q.head]
	return p.row, p.since
}

// upTo adds the rows that have waited since a commit or longer, those that did longest, until there are so many.
func (q *queue[V]) upTo(commit int64, limit int, to []keyed[*Row[V]]) []keyed[*Row[V]] {
	for i := q.head; i < len(q.places) && len(to) < limit; i++ {
		switch p := q.places[i]; {
		case p.row == nil:
		case p.since > commit:
			return to
		default:
			to = append(to, keyed[*Row[V]]{of: p.row})
		}
	}
	return to
}

// after returns the first row whose place comes after one, nil if there is none.
func (q *queue[V]) after(place int64) *Row[V] {
	for i := max(place-q.gone, int64(q.head)); i < int64(len(q.places)); i++ {
		if r := q.places[i].row; r != nil {
			return r
		}
	}
	return nil
}

// end is the last place that was given.
func (q *queue[V]) end() int64 { return q.gone + int64(len(q.places)) }

func (q *queue[V]) push(r *Row[V], since int64) {
	q.places = append(q.places, place[V]{r, since})
	q.taken++
	r.place = q.gone + int64(len(q.places)) // never 0
}

// since is since when a row waits.
func (q *queue[V]) since(r *Row[V]) int64 { return q.places[r.place-q.gone-1].since }

func (q *queue[V]) remove(r *Row[V]) {
	q.places[r.place-q.gone-1] = place[V]{}
	q.taken--
	r.place = 0
	for q.head < len(q.places) && q.places[q.head].row == nil {
		q.head++
	}
	if q.head >= 1024 && q.head*2 >= len(q.places) {
		n := copy(q.places, q.places[q.head:])
		clear(q.places[n:])
		q.places, q.gone, q.head = q.places[:n], q.gone+int64(q.head), 0
		if cap(q.places) > 1<<14 && n < cap(q.places)/4 {
			q.places = slices.Clone(q.places)
		}
	}
}
