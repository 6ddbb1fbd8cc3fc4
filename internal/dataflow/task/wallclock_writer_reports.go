package task

import (
	"math"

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

// reportedUntil returns the time up to which the writers upstream of o let its timers fire, and the input that sets this limit, if any.
func (t *Task) reportedUntil(o *op) (until int64, by *repartitionInput) {
	tolerance := int64(reportTolerance)
	if o.node.Saga != nil {
		tolerance = 0
	}
	until = math.MaxInt64
	for _, in := range t.catchUp.cancelers[o] {
		if at := ahead(in.ReportedAt(), tolerance); at < until {
			until, by = at, in
		}
	}
	return until, by
}
