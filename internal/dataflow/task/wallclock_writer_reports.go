package task

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// The record that cancels a wall-clock timer may be waiting upstream of a repartition topic, in the input of a writer that has stopped.
// A timer therefore waits until every writer has reported that it is caught up, at about the timer's time or later.
//
// For an ordinary timer, a report from up to reportTolerance earlier will do, so that the timer is punctual while all writers run. A
// saga must not compensate for a writer that stops just before the deadline. It has no tolerance, and its writers report more often.

// reportTolerance is the age in ms at which a report no longer shows that its writer is running.
const reportTolerance = 2 * MaxWatermarkInterval

// sagaReportFactor is the interval between the reports to a saga, as a multiple of the shortest interval.
const sagaReportFactor = 5

// reportInterval returns the longest time in ms between two watermark records of a repartition sink.
func reportInterval(p *graph.Plan, sink *graph.Node, minInterval int64) int64 {
	if reader := p.SubOf(sink.Twin); reader != nil {
		for _, n := range reader.Reached(sink.Twin, nil) {
			if n.Saga != nil {
				return max(sagaReportFactor*minInterval, 1)
			}
		}
	}
	return MaxWatermarkInterval
}

// writerReports tracks when the writers of a repartition topic last reported that they were caught up. Times are those of their clocks.
type writerReports struct {
	in      *Input
	latest  []int64       // by writer
	pending []reportedAll // lanes may still hold records that precede these
	applied int64
}

// A reportedAll says that by an offset, all writers have reported at a time or later.
type reportedAll struct{ offset, at int64 }

func newWriterReports(in *Input, writers int32) *writerReports {
	return &writerReports{in: in, latest: slices.Repeat([]int64{math.MinInt64}, int(writers)), applied: math.MinInt64}
}

// add notes a watermark record in which these writers are caught up.
func (w *writerReports) add(offset, at int64, writers []int32) {
	before := slices.Min(w.latest)
	for _, writer := range writers {
		if int(writer) < len(w.latest) {
			w.latest[writer] = at
		}
	}
	if oldest := slices.Min(w.latest); oldest != before {
		w.pending = append(w.pending, reportedAll{offset, oldest})
	}
	w.applyPending()
}

func (w *writerReports) applyPending() {
	for len(w.pending) > 0 && w.pending[0].offset < w.in.Position() {
		w.applied, w.pending = w.pending[0].at, w.pending[1:]
	}
}

// caughtUpAt returns the time of the oldest report, among those that the task has reached. It is MaxInt64 if no report is needed.
func (w *writerReports) caughtUpAt() int64 {
	if w == nil || w.in.hasEnded() {
		return math.MaxInt64
	}
	w.applyPending()
	return w.applied
}

// slowest returns the writer with the oldest report.
func (w *writerReports) slowest() int { return slices.Index(w.latest, slices.Min(w.latest)) }

// reportedUntil returns the time up to which the writers upstream of o let its timers fire, and the input that sets this limit, if any.
func (t *Task) reportedUntil(o *op) (until int64, by *Input) {
	tolerance := int64(reportTolerance)
	if o.node.Saga != nil {
		tolerance = 0
	}
	until = math.MaxInt64
	for _, in := range t.catchUp.cancelers[o] {
		if at := ahead(in.backlog.reports.caughtUpAt(), tolerance); at < until {
			until, by = at, in
		}
	}
	return until, by
}
