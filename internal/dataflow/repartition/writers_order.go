package repartition

import "github.com/weirstream/weir/internal/data/eventtime"

// An orderSummary is what Writers knows about the records to come.
type orderSummary struct {
	queues *laneQueues // the records that have come; only Lanes changes them

	awaited minTree // row.from of the writers whose lanes are empty
	lagging int     // writers with isLagging
	final   int64   // the highest Progress.Final
	holder  int32   // the last result of holder, which usually remains valid
}

// trackOrder begins the summary, in which no writer is awaited.
func (w *Writers) trackOrder(queues *laneQueues) {
	awaited := newMinTree(w.expected(), func(r *row) int64 {
		if r.lane != nil {
			return eventtime.Infinite
		}
		return r.from
	})
	w.order = &orderSummary{queues: queues, awaited: awaited, final: eventtime.None}
}

// AwaitAll assumes that each writer has a backlog, until it reports. The reader must have lanes.
func (w *Writers) AwaitAll() {
	w.expected().updateAll(func(r row) row { return r.expecting(eventtime.None, false) })
	w.summarizeOrder()
}

func (r row) expecting(from int64, caughtUp bool) row {
	r.from = from
	r.status.set(isLagging, !caughtUp)
	return r
}

func (w *Writers) summarizeOrder() {
	w.order.awaited.updateAll(w.expected())
	w.order.lagging = w.expected().count(isLagging)
}

// applyToOrder applies the entries of a watermark record.
//
// isCurrent is false if the record may be from before an outage. The writer may since have got a backlog with old times, which its promise
// does not cover. But the report still releases the records that precede it in the log, as it would have without the outage. Otherwise a
// reader that restarts with lag would have to spill all of that before it could process anything.
func (w *Writers) applyToOrder(entries []Progress, isCurrent bool) {
	o := w.order
	if o == nil {
		return
	}
	w.rows.update(entries, func(r row, p Progress) row {
		switch {
		case p.Watermark == eventtime.Infinite:
			o.final = max(o.final, p.Final)
			return r.expecting(eventtime.Infinite, true)
		case isCurrent:
			return r.expecting(p.Order, p.CaughtUp)
		case !p.CaughtUp:
			return r.expecting(min(p.Order, max(r.from, o.queues.highest+1)), false)
		case o.queues.len > 0:
			r.silentTo = min(p.Order, o.queues.highest+1)
			return r.expecting(max(r.from, r.silentTo), false)
		}
		return r
	})
	w.summarizeOrder()
}

// applyStamp applies the stamp of the next data record of the log, and must be followed by updateAwaited. An idle writer rejoins the
// watermark only by a report.
func (w *Writers) applyStamp(s Stamp) {
	if s.Writer >= w.cfg.Count {
		return
	}
	r := w.rows.own(s.Writer)
	r.from = max(r.from, s.Order)
	if s.Watermark > r.watermark && !r.status.has(isIdle) {
		r.watermark = s.Watermark
		w.watermarks.update(w.expected(), s.Writer)
		w.raiseWatermark()
	}
}

// updateAwaited follows a change of a writer's promise or lane.
func (w *Writers) updateAwaited(writer int32) {
	if writer < w.cfg.Count {
		w.order.awaited.update(w.expected(), writer)
	}
}

// awaitedBy returns the writer with an empty lane that may send the lowest order time, and that time, unless it is above until.
func (w *Writers) awaitedBy(until int64) (writer int32, from int64, ok bool) {
	from = w.order.awaited.min()
	if from > until || from == eventtime.Infinite {
		return 0, 0, false
	}
	return w.order.awaited.lowest(w.expected()), from, true
}

// holder implements Lanes.Holder.
func (w *Writers) holder(deadline, until int64) (writer int32, isAwaited bool) {
	o := w.order
	if o.lagging == 0 && o.awaited.min() > until {
		return 0, false
	}
	for range w.cfg.Count {
		r := w.rows[o.holder]
		counts := r.status.has(isLagging) || !r.status.has(isIdle)
		if counts && r.watermark < deadline {
			maySend := r.from <= until || r.status.has(isLagging)
			return o.holder, maySend && r.silentTo <= until
		}
		o.holder = (o.holder + 1) % w.cfg.Count
	}
	return 0, false
}

// Final returns the highest finite watermark of the writers that have reached the end of a bounded run. The reader must have lanes.
func (w *Writers) Final() int64 { return w.order.final }

// AnyLags reports whether a writer is not known to keep up with its input. A reader without lanes does not track that.
func (w *Writers) AnyLags() bool { return w.order != nil && w.order.lagging > 0 }
