package repartition

import "github.com/weirstream/weir/watermark"

// AwaitAll assumes that each of the first n writers has a backlog, until it reports.
func (l *Lanes) AwaitAll(n int32) {
	for w := range n {
		l.expect(w, watermark.None, false)
	}
}

// Report applies an entry of the next progress record of the log. p.Task must be below the number of writers.
//
// isCurrent is false if the record may be from before an outage. That the writer had caught up then says nothing about its backlog now.
// But it still releases the records that precede it in the log, as it would have without the outage. Otherwise a reader that restarts with
// lag would have to spill all of that before it could process anything.
func (l *Lanes) Report(p Progress, isCurrent bool) {
	lane := &l.lanes[p.Task]
	lane.watermark, lane.idle = max(lane.watermark, p.Watermark), p.Idle
	switch {
	case p.Watermark == watermark.Infinite:
		l.final = max(l.final, p.Final)
		l.expect(p.Task, watermark.Infinite, true)
	case isCurrent:
		l.expect(p.Task, p.Order, p.CaughtUp)
	case p.Order != watermark.Infinite:
		l.expect(p.Task, p.Order, false)
		if p.CaughtUp {
			lane.silentTo = p.Order
		}
	case l.len > 0:
		lane.silentTo = l.highest + 1
		l.expect(p.Task, max(lane.from, lane.silentTo), false)
	}
}

func (l *Lanes) expect(writer int32, from int64, caughtUp bool) {
	lane := &l.lanes[writer]
	if lane.caughtUp {
		l.behind++
	}
	if caughtUp {
		l.behind--
	}
	lane.from, lane.caughtUp = from, caughtUp
	l.updateAwaited(writer)
}

func (l *Lanes) updateAwaited(writer int32) {
	if l.queues.isEmpty(writer) {
		l.awaited.set(writer, l.lanes[writer].from)
	} else {
		l.awaited.set(writer, watermark.Infinite)
	}
}

// Final returns the highest finite watermark of the writers that have reached the end of a bounded run.
func (l *Lanes) Final() int64 { return l.final }

// CaughtUp reports whether all writers have caught up.
func (l *Lanes) CaughtUp() bool { return l.behind == 0 }

// Holder returns a writer that is not known to have reached the watermark w, and whether the reader should wait to learn more. It should
// not if the writer is silent: it has caught up, and expects to send nothing up to the order time until. One such writer is enough to
// keep the partition below w, so it does not matter which holder is found.
func (l *Lanes) Holder(w, until int64) (writer int32, isAwaited bool) {
	if l.hasRefused || l.IsFull() || l.behind == 0 && l.awaited.min() > until {
		return 0, false
	}
	for range l.lanes {
		if lane := &l.lanes[l.holder]; lane.watermark < w && !(lane.idle && lane.caughtUp) {
			return l.holder, lane.silentTo <= until && (!lane.caughtUp || lane.from <= until)
		}
		l.holder = (l.holder + 1) % int32(len(l.lanes))
	}
	return 0, false
}
