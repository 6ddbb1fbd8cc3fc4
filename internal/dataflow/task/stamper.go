package task

import (
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/internal/dataflow/scheduler"
)

// A stamper makes the stamps of the records that a task sends to ordered topics.
type stamper struct {
	task    *Task
	sinks   []*stampedSink // by node; nil unless it writes an ordered topic
	highest int64          // order time that was sent
	buf     []byte
}

type stampedSink struct {
	*scheduler.Sink
	last int64 // order time
}

func (s *stamper) open(t *Task) {
	*s = stamper{task: t, sinks: make([]*stampedSink, len(t.cfg.Plan.Nodes)), highest: t.ctx.Order}
	for _, n := range t.sub.Repartitions {
		if n.Ordered {
			s.sinks[n.ID] = &stampedSink{Sink: t.scheduler.Sink(n.ID), last: t.ctx.Order}
			t.Env.Stamp = s.stamp
		}
	}
}

// stamp implements flow.Env.Stamp. It goes by the record's context, not by the task, which has moved on while the record was in MapAsync.
func (s *stamper) stamp(c *flow.Context, node int32) []byte {
	sink := s.sinks[node]
	if sink == nil {
		return nil
	}
	sink.last = max(sink.last, c.Order)
	// A result that the wall clock has caused has no place in a replay. It takes the first that is left, so as not to count as out of order.
	if t := s.task; sink.last <= t.reporter.promised && c.Source == nil && t.order.isMovedByClock() {
		sink.last = t.reporter.promised
	}
	s.highest = max(s.highest, sink.last)
	// A record can carry less, as the last result of a global window does. But if its stamp were below what a commit may have reported
	// before it, the reader's timers would depend on whether there was such a commit.
	w := sink.WatermarkAt(c.FiredAt(node))
	if w == eventtime.Infinite { // only a report can end a bounded run
		w = c.Carried
	}
	s.buf = repartition.Stamp{Writer: s.task.ID.Partition, Order: sink.last, Watermark: w}.Append(s.buf[:0], c.Time)
	return s.buf
}
