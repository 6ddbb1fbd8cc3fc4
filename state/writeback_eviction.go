package state

// An eviction drops rows from a cache to make room. One that waits to be written
// to Pebble is written first. While anything has happened since the last commit,
// only rows may go that Pebble holds as they are.
type eviction[V any] struct {
	w     *Writeback[V]
	may   bool // rows may be written
	batch *batch
	err   error
}

func (w *Writeback[V]) evict() eviction[V] { return eviction[V]{w: w, may: w.settled()} }

// take readies a row to be dropped, and reports whether it may be.
func (e *eviction[V]) take(r *Row[V]) bool {
	if !e.allows(r) {
		return false
	}
	if r.place == 0 {
		return true
	}
	if e.batch == nil {
		e.batch = e.w.part.newBatch()
		if e.err = e.w.deleteClosed(e.batch); e.err != nil {
			return false
		}
	}
	e.err = e.w.writeOut(e.batch, r)
	return e.err == nil
}

func (e *eviction[V]) allows(r *Row[V]) bool {
	return e.err == nil && !r.status.has(dirty) && (e.may && r.place != 0 || r.place == 0 && r.status.has(written))
}

// takeAll is take for rows that can only leave together.
func (e *eviction[V]) takeAll(groups ...[]*Row[V]) bool {
	for _, rows := range groups {
		for _, r := range rows {
			if !e.allows(r) {
				return false
			}
		}
	}
	for _, rows := range groups {
		for _, r := range rows {
			if !e.take(r) {
				return false
			}
		}
	}
	return true
}

// end writes the rest. If it fails, the store must be thrown away.
func (e *eviction[V]) end() error {
	if e.batch == nil {
		return nil
	}
	if e.err != nil {
		return e.batch.discard(e.err)
	}
	return e.batch.commit(nil)
}
