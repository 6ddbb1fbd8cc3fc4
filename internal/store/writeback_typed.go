package store

import "github.com/weirstream/weir/serde"

// Writeback is the write-back cache logic shared by all stores. It tracks dirty rows, committed rows that are not yet
// in Pebble, and the changelog position that Pebble covers. It is not safe for concurrent use. After an error, the
// store must be discarded.
//
// A row is written to Pebble before, or together with, the changelog position that covers it. A crash preserves a prefix of Pebble's
// batches, so the rows are never older than the position. Newer rows are harmless, because replaying the changelog is idempotent.
//
// A committed row is written when it is evicted, and otherwise as late as CheckpointAge allows. On a backlog, most rows of windows and
// joins close before that, and are never written.
type Writeback[V any] struct {
	wb    writeback // not embedded, because promoted methods are compiled for each V too
	serde serde.Serde[V]
}

func openWriteback[V any](w *Writeback[V], p *Partition, log Changelog, s serde.Serde[V]) error {
	w.serde = s
	return w.wb.open(p, log, newRowType(s))
}

// Touch marks the row as dirty, so that the next Flush appends it to the changelog.
func (w *Writeback[V]) Touch(r *Row[V]) { w.wb.Touch(baseOf(r)) }

// IsDirty reports whether a row has changed since the last Flush.
func (w *Writeback[V]) IsDirty(r *Row[V]) bool { return r.status.has(dirty) }

// Dirty returns the number of rows changed since the last Flush.
func (w *Writeback[V]) Dirty() int { return len(w.wb.dirty) }

// Bytes returns the estimated memory used by the store's cache.
func (w *Writeback[V]) Bytes() int64 { return w.wb.Bytes() }

// Unwritten returns the number of changes not yet written to Pebble.
func (w *Writeback[V]) Unwritten() int { return w.wb.Unwritten() }

// Flush appends every row changed since the previous Flush to the changelog, in order of first change. If visit is not
// nil, it is called with each row first; it must not mark rows of this store as changed.
//
// commit is the sequence number of the upcoming Kafka commit. It must be positive and increase from one commit to the
// next, but Flush may be called repeatedly for one commit. No windows may be closed between a commit's last Flush and
// the call to Committed.
func (w *Writeback[V]) Flush(commit int64, visit func(*Row[V]) error) error {
	if visit == nil {
		return w.wb.Flush(commit, nil)
	}
	return w.wb.Flush(commit, func(r *rowBase) error { return visit(typedRow[V](r)) })
}

// Committed tells the store that the Kafka commit with sequence number commit succeeded, so that the rows flushed for
// that commit may be written to disk. pos is the end of the changelog after the commit.
func (w *Writeback[V]) Committed(commit int64, pos Position) { w.wb.Committed(commit, pos) }

// WriteBehind writes committed rows from the cache to the local Pebble database and returns how many it wrote. It
// writes at most limit rows. due is a commit sequence number: only rows that have been waiting since that commit or an
// earlier one are written.
//
// It also deletes the rows of closed windows and saves the changelog offset that Pebble now covers. The store must have
// no uncommitted changes.
func (w *Writeback[V]) WriteBehind(due int64, limit int) (int, error) {
	return w.wb.WriteBehind(due, limit)
}

// NeededFrom returns the first changelog offset that is still needed to restore the store; earlier records can be
// purged. The caller must pass a watermark up to which the store has already closed its windows and committed the
// results.
func (w *Writeback[V]) NeededFrom(watermark int64) int64 { return w.wb.segments.neededFrom(watermark) }

// Show makes cached rows visible to interactive queries by copying one batch of committed rows to the store's [View].
// Call Show again while it returns true. Nothing is copied before the first query arrives, or while the store has
// uncommitted changes.
func (w *Writeback[V]) Show() (more bool) { return w.wb.Show() }
