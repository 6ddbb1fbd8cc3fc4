package task

import (
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
)

// A WatermarkWriter writes one worker's watermark records, which propagate event time through repartition topics. It
// remembers what it last sent, so it must be replaced after an aborted transaction.
type WatermarkWriter struct {
	upstream func(topic string) int32
	topics   []*reportedTopic
}

// A reportedTopic is a repartition topic, and the worker's tasks at both of its ends that are not suspended, by partition.
type reportedTopic struct {
	name             string
	sink             *graph.Node
	writerSub        *graph.Sub
	writers, readers []*Task
	schedule         reportSchedule
}

// A report is the content of a watermark record.
type report struct {
	tasks []repartition.Progress
	lag   repartition.Lag
}

// NewWatermarkWriter returns a writer that sends changes at most once per minInterval ms. With 0, it sends each change in the commit that
// makes it. upstream returns the number of tasks that write a repartition topic.
func NewWatermarkWriter(p *graph.Plan, upstream func(topic string) int32, minInterval int64) *WatermarkWriter {
	c := &WatermarkWriter{upstream: upstream}
	for _, sub := range p.Subs {
		for _, n := range sub.Repartitions {
			schedule := newReportSchedule(p, n, minInterval)
			c.topics = append(c.topics, &reportedTopic{name: p.RepartitionTopic(n), sink: n, writerSub: sub, schedule: schedule})
		}
	}
	return c
}

// Due reports whether Write would send a record.
func (c *WatermarkWriter) Due(tasks []*Task, nowMs int64) (due bool) {
	c.follow(tasks, nowMs)
	for _, topic := range c.topics {
		_, isDue := topic.nextReport(c.upstream, nowMs)
		due = due || isDue || topic.requester(nowMs) != nil
	}
	return due
}

// Write sends the watermark records that are due to every partition of their topics, in the open transaction, and marks
// the tasks involved as changed. Call it after flushing the tasks and before collecting their offsets. tasks must
// contain all of the worker's tasks, in any order.
func (c *WatermarkWriter) Write(tasks []*Task, nowMs int64, out Output) error {
	c.follow(tasks, nowMs)
	for _, topic := range c.topics {
		if r, isDue := topic.nextReport(c.upstream, nowMs); isDue {
			if err := topic.sendReport(r, nowMs, out); err != nil {
				return err
			}
		}
		if t := topic.requester(nowMs); t != nil {
			if err := topic.sendRequest(t, nowMs, out); err != nil {
				return err
			}
		}
	}
	return nil
}

// SendAgain makes a watermark record due for each topic that the tasks write.
func (c *WatermarkWriter) SendAgain(tasks []*Task) {
	for _, topic := range c.topics {
		if slices.ContainsFunc(tasks, func(t *Task) bool { return t.ID.Sub == topic.writerSub.ID }) {
			topic.schedule.forget()
		}
	}
}

// follow finds the tasks and requests of each topic, and tells the writers whether a reader may be waiting. A request in any ordered topic
// counts for all, because its writers can report no more than the tasks upstream of them.
func (c *WatermarkWriter) follow(tasks []*Task, nowMs int64) {
	isAwaited := false
	for _, topic := range c.topics {
		topic.find(tasks)
		l := &topic.schedule.listener
		l.listen(topic.listeningInput(), nowMs)
		isAwaited = isAwaited || topic.sink.Ordered && (!topic.schedule.isSparing() || l.mayBeAwaited(nowMs))
	}
	for _, t := range tasks {
		t.order.isAwaited = t.order.stamps && isAwaited
	}
}

// find sets the writers and readers.
func (r *reportedTopic) find(tasks []*Task) {
	clear(r.writers) // they may have been closed
	clear(r.readers)
	r.writers, r.readers = r.writers[:0], r.readers[:0]
	for _, t := range tasks {
		if t.ID.Sub == r.writerSub.ID && !t.suspended {
			r.writers = append(r.writers, t)
		}
		if findTopic(t.repartitions, r.name) != nil && !t.suspended {
			r.readers = append(r.readers, t)
		}
	}
	byPartition := func(a, b *Task) int { return int(a.ID.Partition - b.ID.Partition) }
	slices.SortFunc(r.writers, byPartition)
	slices.SortFunc(r.readers, byPartition)
}

// nextReport returns the progress of the writers, and whether to send it now.
func (r *reportedTopic) nextReport(upstream func(topic string) int32, nowMs int64) (next report, isDue bool) {
	if len(r.writers) == 0 {
		r.schedule.forget() // before they return, another worker may report for them
		return next, false
	}
	first, tasks := r.writers[0], upstream(r.name)
	next = report{tasks: make([]repartition.Progress, len(r.writers))}
	next.lag.ProcessedUntil = math.MaxInt64
	for i, t := range r.writers {
		next.tasks[i] = t.reporter.progress(r.sink, tasks)
		if r.schedule.readers.WallClockTimers { // otherwise nothing needs it, and it can take two bytes for each writer
			t.reporter.addLag(r.sink, &next.lag)
		}
		isDue = isDue || t.reporter.isWithdrawn && t.Changed()
	}
	return next, isDue || r.schedule.isDue(next, first.cfg.Partitions(r.name), nowMs)
}

func (r *reportedTopic) sendReport(next report, nowMs int64, out Output) error {
	record := repartition.ProgressRecord{Writers: repartition.Coarsen(next.tasks)}
	if r.schedule.repeats(next) {
		record.Occasion = repartition.Repeated
	}
	for _, t := range r.writers {
		t.MarkWatermarkSent()
	}
	r.schedule.sent(next, nowMs)
	return r.broadcast(record.Append(nil), next.lag.Append(nil, max(nowMs, 0)), nowMs, out)
}

func (r *reportedTopic) broadcast(value, header []byte, nowMs int64, out Output) error {
	topic, err := out.Topic(r.name)
	if err != nil {
		return fmt.Errorf("cannot write watermark records to a repartition topic: %w", err)
	}
	for p := range topic.Partitions {
		out.Send(topic, p, nil, value, max(nowMs, 0), []kgo.RecordHeader{{Key: flow.ControlHeader, Value: header}})
	}
	return nil
}
