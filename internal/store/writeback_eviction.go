package store

// An eviction is one pass that removes rows from a cache. Unwritten rows are written to Pebble first. While the store
// has uncommitted changes, only rows that are up to date in Pebble can be evicted.
type eviction struct {
	w        *writeback
	mayWrite bool // the store has no uncommitted changes
	batch    *batch
	err      error
}

func (w *writeback) newEviction() eviction {
	return eviction{w: w, mayWrite: w.allCommitted()}
}

// prepare writes r to Pebble if necessary, and reports whether it can be evicted.
func (e *eviction) prepare(r *rowBase) bool {
	if !e.allows(r) {
		return false
	}
	if r.queuePos == 0 {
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

func (e *eviction) allows(r *rowBase) bool {
	return e.err == nil && !r.status.has(dirty) && (e.mayWrite && r.queuePos != 0 || r.queuePos == 0 && r.status.has(written))
}

// prepareAll is prepare for rows that must be evicted together.
func (e *eviction) prepareAll(groups ...[]*rowBase) bool {
	for _, rows := range groups {
		for _, r := range rows {
			if !e.allows(r) {
				return false
			}
		}
	}
	for _, rows := range groups {
		for _, r := range rows {
			if !e.prepare(r) {
				return false
			}
		}
	}
	return true
}

// finish commits the remaining writes. If it fails, the store must be discarded.
func (e *eviction) finish() error {
	e.w.shrinkLists()
	if e.batch == nil {
		return nil
	}
	if e.err != nil {
		return e.batch.discard(e.err)
	}
	return e.batch.commit(nil)
}
