package state

import (
	"slices"
	"strings"
)

// An agenda leads to the keys of a Sliding by when their next windows end. Many
// windows of many keys end soon, so that a heap of the times costs less than one of
// the keys.
type agenda[V any] struct {
	at    map[int64]*ending[V]
	ends  []int64 // a heap of the times that there are
	spare []*ending[V]
	n     int // keys
	dead  int // about how many of them are entered elsewhere by now
}

// An ending is the keys whose next windows end at one time.
type ending[V any] struct {
	keys   []*Times[V]
	taken  int // of them, from the front
	sorted bool
}

func newAgenda[V any]() agenda[V] { return agenda[V]{at: map[int64]*ending[V]{}} }

// next is the earliest time, never if there is none.
func (a *agenda[V]) next() int64 {
	if len(a.ends) == 0 {
		return never
	}
	return a.ends[0]
}

// enter lets the next window of a key end at a time, if that is earlier than it was.
// Its entry at the later time stays, since that is most often the next one after: a
// record comes between an older one and the window that begins after that.
func (a *agenda[V]) enter(g *Times[V], next int64) {
	if next >= g.next {
		return
	}
	if g.next != never {
		if g.kept != never {
			a.bury()
		}
		g.kept = g.next
	}
	if g.next = next; g.kept == next {
		g.kept = never
	} else {
		a.add(g)
	}
}

// leave forgets a key.
func (a *agenda[V]) leave(g *Times[V]) {
	for _, entry := range []*int64{&g.next, &g.kept} {
		if *entry != never {
			*entry = never
			a.bury()
		}
	}
}

// add enters a key at its next.
func (a *agenda[V]) add(g *Times[V]) {
	e := a.at[g.next]
	if e == nil {
		if n := len(a.spare); n > 0 {
			e, a.spare = a.spare[n-1], a.spare[:n-1]
		} else {
			e = &ending[V]{}
		}
		a.at[g.next] = e
		a.push(g.next)
	}
	e.keys, e.sorted = append(e.keys, g), false
	a.n++
}

// take returns the least key of a time, which must be the earliest, and takes it
// out; nil if there is none.
func (a *agenda[V]) take(end int64) *Times[V] {
	e := a.at[end]
	if e == nil {
		return nil
	}
	if !e.sorted {
		slices.SortFunc(e.keys[e.taken:], func(a, b *Times[V]) int { return strings.Compare(a.key, b.key) })
		e.sorted = true
	}
	for e.taken < len(e.keys) {
		g := e.keys[e.taken]
		e.keys[e.taken] = nil
		e.taken++
		a.n--
		switch end {
		case g.next:
			g.next = never
			return g
		case g.kept:
			g.kept = never
		default:
			a.dead--
		}
	}
	delete(a.at, end)
	a.pop()
	if e.keys, e.taken = e.keys[:0], 0; len(a.spare) < 64 && cap(e.keys) <= 1024 {
		a.spare = append(a.spare, e)
	}
	return nil
}

// bury notes that an entry has become one of no key, and drops such entries when
// half of all are.
func (a *agenda[V]) bury() {
	if a.dead++; a.dead <= 1024 || a.dead <= a.n/2 {
		return
	}
	a.n, a.dead = 0, 0
	for end, e := range a.at {
		e.keys, e.taken = slices.DeleteFunc(e.keys[e.taken:], func(g *Times[V]) bool { return g.next != end && g.kept != end }), 0
		a.n += len(e.keys)
	}
}

// push adds a time to the heap.
func (a *agenda[V]) push(end int64) {
	a.ends = append(a.ends, end)
	i := len(a.ends) - 1
	for i > 0 && a.ends[(i-1)/2] > end {
		a.ends[i] = a.ends[(i-1)/2]
		i = (i - 1) / 2
	}
	a.ends[i] = end
}

// pop removes the earliest time.
func (a *agenda[V]) pop() {
	n := len(a.ends) - 1
	last := a.ends[n]
	a.ends = a.ends[:n]
	if n == 0 {
		return
	}
	i := 0
	for {
		child := 2*i + 1
		if child+1 < n && a.ends[child+1] < a.ends[child] {
			child++
		}
		if child >= n || a.ends[child] >= last {
			break
		}
		a.ends[i] = a.ends[child]
		i = child
	}
	a.ends[i] = last
}
