package batch

import "slices"

// On a backlog, the watermark of a lane is the stamp of its next record, however much later that comes. A live run can look ahead only by
// its OrderWait. A writer that is silent for longer holds back the watermark, and records pass what a replay would fire before them.

// HeldBack is what silent partitions hold back in a live run whose input is on time.
type HeldBack int

// The levels, each of which includes those before it.
const (
	Nothing    HeldBack = iota // the run equals its replay, and counts no record as out of order
	Watermarks                 // it equals its replay, but may count records, because a task cannot tell that no result depends on them
	Deadlines                  // it may differ
)

// A driver is a queue that takes part in the watermark of a task.
type driver struct {
	queue
	writers *timeline // nil for a source partition
	writer  int
	delay   int64 // of its watermark behind the writer's
}

func (it *interpreter) driversOf(input *vertex, f flow, task int) (list []driver) {
	for writer, q := range it.queues(input, f, task) {
		d := driver{queue: q, writer: writer}
		if input.writer != nil {
			d.writers, d.delay = it.timelineOf(input.writer), it.sinkDelay(input)
		}
		list = append(list, d)
	}
	return list
}

// HeldBack returns the level for an OrderWait in ms.
func (r Result) HeldBack(wait int64) (level HeldBack) {
	if r.timelines != nil && r.NeedsReplay() {
		return Deadlines
	}
	for _, t := range r.timelines {
		switch {
		case t.holdsDeadline(wait), len(t.firings) > 0 && t.getsLowerStamps(wait):
			return Deadlines
		case t.watermarkLimit != "", t.holdsWatermark(wait):
			level = Watermarks
		}
	}
	return level
}

// knownWatermark returns the watermark of a task before a rank, if nothing is known beyond the order time until.
func (t *timeline) knownWatermark(task int, before rank, until int64) int64 {
	least := int64(endOfTime)
	for _, d := range t.drivers[task] {
		head := d.queue[next(d.queue, before)]
		least = min(least, head.watermark)
		if d.writers != nil && head.time > until {
			least = min(least, d.writers.knownWatermark(d.writer, rank{time: until, input: maxPrecedence}, until)-d.delay)
		}
	}
	return least
}

// maxPrecedence follows that of every input.
const maxPrecedence = 1 << 30

// holdsWatermark reports whether some record is processed at a lower watermark than in a replay.
func (t *timeline) holdsWatermark(wait int64) bool {
	for task, steps := range t.steps {
		for _, s := range steps[:len(steps)-1] {
			if t.knownWatermark(task, s.rank, s.time+wait) < s.watermark {
				return true
			}
		}
	}
	return false
}

// holdsDeadline reports whether the next record of a task passes a deadline, or the records downstream can pass its results.
func (t *timeline) holdsDeadline(wait int64) bool {
	return slices.ContainsFunc(t.firings, func(m moment) bool {
		steps := t.steps[m.task]
		following := steps[slices.IndexFunc(steps, func(s step) bool { return s.compare(m.read) > 0 })].rank
		from := following.time
		if t.sends {
			from = min(from, t.orderTime(m))
		}
		return from != afterAll.time && t.knownWatermark(m.task, following, from+wait) < m.deadline
	})
}

// getsLowerStamps reports whether a task upstream sends records while its watermark is held back.
func (t *timeline) getsLowerStamps(wait int64) bool {
	return slices.ContainsFunc(t.drivers[0], func(d driver) bool {
		return d.writers != nil && d.writer == 0 && (d.writers.holdsWatermark(wait) || d.writers.getsLowerStamps(wait))
	})
}
