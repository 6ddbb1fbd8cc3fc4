package repartition

import (
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// Watermark returns the minimum over the writers that count, or the maximum if none does, as in eventtime.Merge. It never decreases, and
// ignores the records in lanes; see Lanes.Watermark.
func (w *Writers) Watermark() int64 { return w.watermark }

// Idle reports whether the last report of every writer was that it is idle.
func (w *Writers) Idle() bool { return w.renewal.AllIdle() }

// AnyIdle reports whether the last report of some writer was that it is idle.
func (w *Writers) AnyIdle() bool { return w.renewal.Active() < int(w.cfg.Count) }

// applyToWatermark applies the entries of one watermark record. They describe one instant, so all writers that are active again rejoin
// the minimum before any watermark moves. A writer that has become idle leaves it afterwards, so its last watermark counts.
func (w *Writers) applyToWatermark(entries []Progress, writtenAt int64) {
	if w.clock == eventtime.None {
		w.renewal.Begin(writtenAt)
	}
	w.clock = writtenAt
	hasNewIdle := false
	w.rows.update(entries, func(r row, p Progress) row {
		hasNewIdle = hasNewIdle || p.Idle && !r.status.has(isIdle)
		r.watermark = max(r.watermark, p.Watermark) // a lower one can follow a restart
		r.status.set(isIdle, p.Idle && r.status.has(isIdle))
		return r
	})
	w.followRows()
	if hasNewIdle {
		w.rows.update(entries, func(r row, p Progress) row {
			r.status.set(isIdle, p.Idle)
			return r
		})
		w.followRows()
	}
	if w.renewal.InProgress() && !w.renewal.Covers(w.cfg.IdleTimeout, w.clock) {
		w.renewal.End()
		w.followRows()
	}
}

// followRows updates the renewal and the watermark after a change of any number of rows.
func (w *Writers) followRows() {
	for active := int(w.cfg.Count) - w.expected().count(isIdle); w.renewal.Active() != active; {
		w.renewal.Change(w.renewal.Active() > active, w.clock)
	}
	w.watermarks.updateAll(w.expected())
	w.raiseWatermark()
}

// countedWatermark does not look at the clock, so that a renewal ends for all writers at once, after those of a record have rejoined.
func (w *Writers) countedWatermark(r *row) int64 {
	if r.status.has(isIdle) && !w.cfg.CountsIdle && !w.renewal.InProgress() {
		return eventtime.Infinite
	}
	return r.watermark
}

func (w *Writers) raiseWatermark() {
	to := w.watermarks.min()
	if to == eventtime.Infinite { // every writer is idle, or has reached the end of its input
		to = eventtime.None
		for _, r := range w.expected() {
			to = max(to, r.watermark)
		}
	}
	if to != eventtime.Infinite || !slices.ContainsFunc(w.expected(), func(r *row) bool { return r.watermark != eventtime.Infinite }) {
		w.watermark = max(w.watermark, to)
	}
}
