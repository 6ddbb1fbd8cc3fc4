package store

import "maps"

// The size of a row includes its slots in maps and lists, so an eviction must free those too. On a backlog, the tasks of a worker fill
// the cache one after the other, and each would otherwise keep room for all of it.

// isSparse reports whether a container is worth copying to a smaller one. The removals since the last copy pay for it.
func isSparse(used, capacity int) bool {
	const spareSlots = 64
	return capacity > 4*used+spareSlots
}

// A mapPeak is the highest known length of a map, which stands for its capacity: Go maps never shrink.
type mapPeak int

// observe must be called before entries are evicted.
func (p *mapPeak) observe(length int) { *p = max(*p, mapPeak(length)) }

// shrinkMap reallocates a sparse map, and reports whether it did.
func shrinkMap[P any](m *map[string]P, peak *mapPeak) bool {
	if !isSparse(len(*m), int(*peak)) {
		return false
	}
	smaller := make(map[string]P, 2*len(*m))
	maps.Copy(smaller, *m)
	*m, *peak = smaller, mapPeak(len(smaller))
	return true
}

// shrinkLists reallocates the lists of changed rows if they are sparse.
func (w *writeback) shrinkLists() {
	if len(w.dirty) == 0 && isSparse(w.queue.len(), cap(w.dirty)) {
		w.dirty = nil
	}
	viewHasPositions := w.part.view.tracking && !w.part.view.complete
	if !viewHasPositions && isSparse(w.queue.len(), cap(w.queue.entries)) {
		w.queue.compact()
	}
}
