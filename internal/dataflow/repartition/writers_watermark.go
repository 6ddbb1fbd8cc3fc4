package repartition

import "github.com/weirstream/weir/internal/data/eventtime"

// Watermark returns the minimum over the writers that count. It ignores the records in lanes; see Lanes.Watermark.
func (w *Writers) Watermark() int64 { return w.watermarks.Watermark() }

// Idle reports whether the last report of every writer was that it is idle.
func (w *Writers) Idle() bool { return w.renewal.AllIdle() }

// AnyIdle reports whether the last report of some writer was that it is idle.
func (w *Writers) AnyIdle() bool { return w.renewal.Active() < len(w.status) }

// applyToWatermark applies the entries of one watermark record. They describe one instant, so all writers that are active again rejoin
// the minimum before any watermark moves.
func (w *Writers) applyToWatermark(entries []Progress, writtenAt int64) error {
	if w.clock == eventtime.None {
		w.renewal.Begin(writtenAt)
	}
	w.clock = writtenAt
	for _, p := range entries {
		if p.Idle {
			continue
		}
		p.Watermark = eventtime.None
		if err := w.setWatermark(p.Progress); err != nil {
			return err
		}
	}
	for _, p := range entries {
		if err := w.setWatermark(p.Progress); err != nil {
			return err
		}
	}
	if w.renewal.InProgress() && !w.renewal.Covers(w.cfg.IdleTimeout, w.clock) {
		w.renewal.End()
		w.applyRenewal()
	}
	return nil
}

func (w *Writers) setWatermark(p eventtime.Progress) error {
	if w.cfg.CountVaries && p.Tasks > w.cfg.Count { // the task count shrank because a matched topic was deleted
		if p.Task >= w.cfg.Count {
			return nil
		}
		p.Tasks = w.cfg.Count
	}
	if p.Task < w.cfg.Count { // otherwise Hear fails
		hasChanged := w.status[p.Task].set(isIdle, p.Idle) != 0
		if hasChanged && w.renewal.Change(p.Idle, w.clock) {
			w.applyRenewal()
		}
		p.Idle = w.ignores(p.Task)
	}
	return w.watermarks.Hear(p)
}

// applyRenewal tells the watermark which writers to ignore now.
func (w *Writers) applyRenewal() {
	for writer := range w.cfg.Count {
		w.raiseWatermark(writer, eventtime.None)
	}
}

func (w *Writers) raiseWatermark(writer int32, to int64) {
	p := eventtime.Progress{Task: writer, Tasks: w.cfg.Count, Watermark: to, Idle: w.ignores(writer)}
	_ = w.watermarks.Hear(p) // it fails only for an invalid task number
}

// ignores does not look at the clock, so that a renewal ends for all writers at once, after those of a record have rejoined.
func (w *Writers) ignores(writer int32) bool {
	return w.status[writer].has(isIdle) && !w.cfg.CountsIdle && !w.renewal.InProgress()
}
