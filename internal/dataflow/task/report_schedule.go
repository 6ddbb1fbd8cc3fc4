package task

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
)

// Intervals between watermark records, in wall-clock ms.
const (
	MinWatermarkInterval = 200  // when a reader can act on a change
	MaxWatermarkInterval = 5000 // when nothing has changed

	// A report costs a batch and a transaction marker in each partition, so the intervals grow with their number.
	urgentPerPartition = 4
	lazyPerPartition   = 100

	never = math.MaxInt64
)

// A reportSchedule decides when a worker reports the progress of its writers to one repartition topic.
//
// Delaying a report that lets readers go further costs only latency, and every change is sent within MaxWatermarkInterval. Delaying one
// that holds them back changes results, so its interval does not grow with the partitions. An unchanged report is repeated for as long as
// a reader may need it; see reportListener.
type reportSchedule struct {
	readers                  graph.WatermarkReaders
	minInterval, maxInterval int64
	idleTimeout              int64
	listener                 reportListener

	last   report // without tasks if the next one is due at once
	sentAt int64
	// renewalEnd is when readers need another record, because the idle.Renewal that these tasks may have begun ends only with one.
	renewalEnd int64
}

func newReportSchedule(p *graph.Plan, sink *graph.Node, minInterval int64) reportSchedule {
	return reportSchedule{
		readers: p.WatermarkReaders(sink), idleTimeout: p.IdleTimeout(sink.Twin),
		minInterval: minInterval, maxInterval: reportInterval(p, sink, minInterval),
	}
}

// isSparing reports whether the schedule leaves out what readers do not need.
func (s *reportSchedule) isSparing() bool { return s.minInterval > 0 }

func (s *reportSchedule) urgentInterval(partitions int32) int64 {
	return min(max(s.minInterval, urgentPerPartition*int64(partitions)), MaxWatermarkInterval)
}

func (s *reportSchedule) isDue(next report, partitions int32, nowMs int64) bool {
	return s.last.tasks == nil || nowMs < s.sentAt || nowMs-s.sentAt >= s.interval(next, partitions, nowMs)
}

// interval returns how long after the last report the next one is due.
func (s *reportSchedule) interval(next report, partitions int32, nowMs int64) int64 {
	isSparing := s.isSparing()
	if !isSparing {
		partitions = 0
	}
	urgent := s.urgentInterval(partitions)
	periodic := max(s.maxInterval, urgent)
	renewalEnded := s.sentAt < s.renewalEnd && s.renewalEnd <= nowMs
	switch {
	case !isSparing && next.lag.ProcessedUntil != s.last.lag.ProcessedUntil:
		return 0
	case urgent > s.minInterval && s.holdsBack(next):
		return s.minInterval
	case s.hasNewWriter(next) || s.listener.isRequested:
		return min(urgentPerPartition*int64(partitions), urgent)
	case renewalEnded || s.isUrgent(next):
		return urgent
	case !s.repeats(next):
		return min(max(lazyPerPartition*int64(partitions), urgent), periodic)
	// A reader that opens begins an idle.Renewal of its own, unless all writers are idle.
	case !isSparing || s.readers.WallClockTimers || s.idleTimeout > 0 && next.hasActive() || !s.listener.isSettled():
		return periodic
	}
	return never
}

// holdsBack reports whether the last report lets readers go further than the next one: a writer has woken, or has fallen behind, and no
// other writer of the worker makes them wait already.
func (s *reportSchedule) holdsBack(next report) bool {
	before, after := s.last.lowestActive(), next.lowestActive()
	return after < before && s.readers.Distinguish(after, before) || next.lowestOrder() < s.last.lowestOrder()
}

func (s *reportSchedule) hasNewWriter(next report) bool {
	return slices.ContainsFunc(next.tasks, func(p repartition.Progress) bool {
		_, found := slices.BinarySearchFunc(s.last.tasks, p.Task, func(q repartition.Progress, task int32) int { return int(q.Task - task) })
		return !found
	})
}

// repeats reports whether nothing has changed since the last report.
func (s *reportSchedule) repeats(next report) bool {
	return slices.Equal(next.lag.Behind, s.last.lag.Behind) && slices.Equal(next.tasks, s.last.tasks)
}

// isUrgent reports whether a reader may be able to act on a change.
func (s *reportSchedule) isUrgent(next report) bool {
	isEquivalent := func(a, b repartition.Progress) bool {
		if a.Order == eventtime.Infinite && a.Watermark != eventtime.Infinite { // no reader waits for this writer in particular
			a.Watermark = b.Watermark
		}
		if !s.readers.UseEventTime() {
			a.Idle = b.Idle
		}
		return a == b
	}
	return !slices.Equal(next.lag.Behind, s.last.lag.Behind) ||
		!slices.EqualFunc(next.tasks, s.last.tasks, isEquivalent) ||
		!slices.EqualFunc(next.extremes(), s.last.extremes(), func(a, b int64) bool { return !s.readers.Distinguish(a, b) })
}

// extremes returns the watermarks that can become a reader's: the lowest, and the lowest active one or else the highest.
func (r report) extremes() []int64 {
	lowest, highest := eventtime.Infinite, eventtime.None
	for _, p := range r.tasks {
		lowest, highest = min(lowest, p.Watermark), max(highest, p.Watermark)
	}
	return []int64{lowest, min(r.lowestActive(), highest)}
}

func (r report) lowestActive() int64 {
	lowest := eventtime.Infinite
	for _, p := range r.tasks {
		if !p.Idle {
			lowest = min(lowest, p.Watermark)
		}
	}
	return lowest
}

func (r report) lowestOrder() int64 {
	lowest := eventtime.Infinite
	for _, p := range r.tasks {
		lowest = min(lowest, p.Order)
	}
	return lowest
}

func (r report) hasActive() bool {
	return slices.ContainsFunc(r.tasks, func(p repartition.Progress) bool { return !p.Idle })
}

func (s *reportSchedule) sent(r report, nowMs int64) {
	switch {
	case !r.hasActive():
		s.renewalEnd = nowMs
	case !s.last.hasActive():
		s.renewalEnd = flow.Shift(nowMs, s.idleTimeout)
	}
	s.last, s.sentAt = r, nowMs
	s.listener.answered()
}

// forget makes the next report due at once.
func (s *reportSchedule) forget() { s.last = report{} }

// timerReportFactor is the interval between the reports that timers wait for, as a multiple of the shortest interval.
const timerReportFactor = 5

// reportInterval returns the longest time in ms between two watermark records of a repartition sink.
func reportInterval(p *graph.Plan, sink *graph.Node, minInterval int64) int64 {
	if p.Feeds(sink, (*graph.Node).HasTimeouts) {
		return max(timerReportFactor*minInterval, 1)
	}
	return MaxWatermarkInterval
}
