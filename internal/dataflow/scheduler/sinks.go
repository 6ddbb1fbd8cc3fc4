package scheduler

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A Sink is the event-time progress of a repartition sink, which the task passes on to the readers of its topic.
type Sink struct {
	s     *Scheduler
	stage *stage
	delay int64
	limit *watermarkLimit

	clockDriven []*Operator // those that the wall clock can make send records here
	feeds       []*input    // those whose records reach it; nil without Config.AwaitsBacklog
	cancels     bool        // its records can cancel wall-clock timers
}

// Sink returns the progress of a repartition sink node.
func (s *Scheduler) Sink(node int) *Sink { return s.sinks[node] }

// WatermarkAt returns the watermark of the sink if the task has fired up to the given one.
func (k *Sink) WatermarkAt(fired int64) int64 {
	limit, _ := k.limit.progress()
	return flow.Behind(min(fired, limit), k.delay)
}

// Progress returns what to report in a watermark record. Readers do not wait for an idle task, so it is not idle while a pending call or
// event time will make it send a record. Wall-clock timers do not count, since a periodic one would hold back the readers for good.
func (k *Sink) Progress() (w int64, isIdle bool) {
	if k.s.IsEndUndecided() {
		return eventtime.None, false
	}
	_, pending := k.limit.progress()
	isIdle = !pending && k.stage.Idle() && !k.s.EventTimeDue() && !slices.ContainsFunc(k.clockDriven, (*Operator).awaitsClock)
	return k.WatermarkAt(k.stage.fired), isIdle
}

// ProcessedUntil returns the Input.ProcessedUntil of the records that reach the sink, for the wall-clock timers downstream. It is None
// during a startup backlog.
func (k *Sink) ProcessedUntil() int64 {
	until := int64(math.MaxInt64)
	for _, in := range k.feeds {
		if in.CatchingUp() {
			return eventtime.None
		}
		if k.cancels && in.cancelsDownstream {
			until = min(until, in.ProcessedUntil())
		}
	}
	return until
}
