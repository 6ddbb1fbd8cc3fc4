package joinlog

import (
	"container/heap"
	"slices"
	"sort"
)

// A pageHeap merges the expiring rows of all pages. It holds the pages that have some, ordered by their first.
type pageHeap []*page

func (p *page) firstExpiring() Row { return Row{p, int(p.expiring[0])} }

func (r Row) expiresBefore(other Row) bool {
	if a, b := r.Time(), other.Time(); a != b {
		return a < b
	}
	return r.Key() < other.Key()
}

func (h pageHeap) Len() int { return len(h) }

func (h pageHeap) Less(i, j int) bool {
	return h[i].firstExpiring().expiresBefore(h[j].firstExpiring())
}

func (h pageHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex, h[j].heapIndex = i, j
}

func (h *pageHeap) Push(x any) {
	p := x.(*page)
	p.heapIndex = len(*h)
	*h = append(*h, p)
}

func (h *pageHeap) Pop() any {
	n := len(*h) - 1
	p := (*h)[n]
	(*h)[n] = nil
	*h = (*h)[:n]
	return p
}

func (l *Log) addExpiring(r Row) {
	p := r.page
	at := len(p.expiring)
	if at > 0 && r.expiresBefore(Row{p, int(p.expiring[at-1])}) {
		at = sort.Search(at, func(i int) bool { return r.expiresBefore(Row{p, int(p.expiring[i])}) })
	}
	switch p.expiring = slices.Insert(p.expiring, at, uint16(r.i)); {
	case len(p.expiring) == 1:
		heap.Push(&l.expiring, p)
	case at == 0:
		heap.Fix(&l.expiring, p.heapIndex)
	}
}

func (l *Log) removeExpiring(p *page) {
	if len(p.expiring) > 0 {
		heap.Remove(&l.expiring, p.heapIndex)
		p.expiring = nil
	}
}

// FirstExpiring returns the first row, by timestamp and key, that is neither matched nor taken.
func (l *Log) FirstExpiring() (Row, bool) {
	for len(l.expiring) > 0 {
		if r := l.expiring[0].firstExpiring(); !r.Has(Matched) {
			return r, true
		}
		l.TakeExpiring()
	}
	return Row{}, false
}

// TakeExpiring moves past the row that FirstExpiring returned.
func (l *Log) TakeExpiring() {
	if p := l.expiring[0]; len(p.expiring) == 1 {
		l.removeExpiring(p)
	} else {
		p.expiring = p.expiring[1:]
		heap.Fix(&l.expiring, 0)
	}
}
