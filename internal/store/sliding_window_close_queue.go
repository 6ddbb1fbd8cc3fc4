package store

import (
	"slices"
	"strings"
)

// A windowSchedule orders the keys of a Sliding store by the end of their next window. Many keys share an end time, so
// a heap of times is cheaper than a heap of keys.
type windowSchedule[V any] struct {
	buckets map[int64]*scheduleBucket[V]
	ends    []int64 // min-heap of the bucket times
	spare   []*scheduleBucket[V]
	n       int // number of entries, including stale ones
	stale   int // approximate number of stale entries
}

// A scheduleBucket holds the keys whose next windows end at the same time.
type scheduleBucket[V any] struct {
	keys   []*Times[V]
	taken  int // number of leading keys already consumed
	sorted bool
}

func newWindowSchedule[V any]() windowSchedule[V] {
	return windowSchedule[V]{buckets: map[int64]*scheduleBucket[V]{}}
}

// next returns the earliest scheduled time, or never.
func (a *windowSchedule[V]) next() int64 {
	if len(a.ends) == 0 {
		return never
	}
	return a.ends[0]
}

// schedule moves a key's next window end to next, if that is earlier. The entry for the previous time is kept, because
// it is usually the following window end: a record tends to arrive between an older record and the window that starts
// after it.
func (a *windowSchedule[V]) schedule(g *Times[V], next int64) {
	if next >= g.next {
		return
	}
	if g.next != never {
		if g.following != never {
			a.noteStale()
		}
		g.following = g.next
	}
	if g.next = next; g.following == next {
		g.following = never
	} else {
		a.add(g)
	}
}

// unschedule invalidates both entries of a key.
func (a *windowSchedule[V]) unschedule(g *Times[V]) {
	for _, entry := range []*int64{&g.next, &g.following} {
		if *entry != never {
			*entry = never
			a.noteStale()
		}
	}
}

// add appends a key to the bucket for g.next.
func (a *windowSchedule[V]) add(g *Times[V]) {
	e := a.buckets[g.next]
	if e == nil {
		if n := len(a.spare); n > 0 {
			e, a.spare = a.spare[n-1], a.spare[:n-1]
		} else {
			e = &scheduleBucket[V]{}
		}
		a.buckets[g.next] = e
		a.push(g.next)
	}
	e.keys, e.sorted = append(e.keys, g), false
	a.n++
}

// take removes and returns the smallest key scheduled at end, or nil. end must be the earliest scheduled time.
func (a *windowSchedule[V]) take(end int64) *Times[V] {
	e := a.buckets[end]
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
		case g.following:
			g.following = never
		default:
			a.stale--
		}
	}
	delete(a.buckets, end)
	a.pop()
	if e.keys, e.taken = e.keys[:0], 0; len(a.spare) < 64 && cap(e.keys) <= 1024 {
		a.spare = append(a.spare, e)
	}
	return nil
}

// noteStale counts a stale entry, and purges stale entries once they are the majority.
func (a *windowSchedule[V]) noteStale() {
	if a.stale++; a.stale <= 1024 || a.stale <= a.n/2 {
		return
	}
	a.n, a.stale = 0, 0
	for end, e := range a.buckets {
		e.keys, e.taken = slices.DeleteFunc(e.keys[e.taken:], func(g *Times[V]) bool { return g.next != end && g.following != end }), 0
		a.n += len(e.keys)
	}
}

// push adds a time to the heap.
func (a *windowSchedule[V]) push(end int64) {
	a.ends = append(a.ends, end)
	i := len(a.ends) - 1
	for i > 0 && a.ends[(i-1)/2] > end {
		a.ends[i] = a.ends[(i-1)/2]
		i = (i - 1) / 2
	}
	a.ends[i] = end
}

// pop removes the earliest time.
func (a *windowSchedule[V]) pop() {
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
