package task

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
)

// A WatermarkWriter writes one worker's watermark records, which propagate event time through repartition topics. It
// remembers what it last sent, so it must be replaced after an aborted transaction.
type WatermarkWriter struct {
	plan        *graph.Plan
	upstream    func(topic string) int32
	minInterval int64
	lastSent    map[string]*sentWatermarks // by topic

	idleTimeouts map[string]int64 // by topic
	maxIntervals map[string]int64 // by topic
}

// A report is the content of a watermark record.
type report struct {
	format int
	tasks  []repartition.Progress
	behind []byte // see writersCatchingUp
}

// sentWatermarks is the last watermark record sent to a topic.
type sentWatermarks struct {
	report
	at int64 // wall-clock time in ms
	// renewalEnd is when readers need another record, because the idleRenewal that these tasks may have begun ends only with one.
	renewalEnd int64
}

// Intervals between watermark records, in wall-clock ms.
const (
	MinWatermarkInterval = 200  // when a watermark or idle flag has changed
	MaxWatermarkInterval = 5000 // when nothing has changed
)

// NewWatermarkWriter returns a writer that sends changes at most once per minInterval ms. upstream returns the number
// of tasks that write a repartition topic.
func NewWatermarkWriter(p *graph.Plan, upstream func(topic string) int32, minInterval int64) *WatermarkWriter {
	c := &WatermarkWriter{plan: p, upstream: upstream, minInterval: minInterval, maxIntervals: map[string]int64{}}
	c.lastSent, c.idleTimeouts = map[string]*sentWatermarks{}, map[string]int64{}
	for _, sub := range p.Subs {
		for _, n := range sub.Repartitions {
			c.idleTimeouts[p.RepartitionTopic(n)] = p.IdleTimeout(n.Twin)
			c.maxIntervals[p.RepartitionTopic(n)] = reportInterval(p, n, minInterval)
		}
	}
	return c
}

// Due reports whether Write would send a record: a task is new, a watermark or idle flag has changed, an idleRenewal has ended, or
// the reportInterval has elapsed.
func (c *WatermarkWriter) Due(tasks []*Task, nowMs int64) bool {
	due := false
	c.each(tasks, func(topic string, writers []*Task, r report) {
		due = due || c.due(topic, r, nowMs)
	})
	return due
}

// Write sends the watermark records that are due to every partition of their topics, in the open transaction, and marks
// the tasks involved as changed. Call it after flushing the tasks and before collecting their offsets. tasks must
// contain all of the worker's tasks, in any order.
func (c *WatermarkWriter) Write(tasks []*Task, nowMs int64, out Output) error {
	var failed error
	c.each(tasks, func(name string, writers []*Task, r report) {
		if failed != nil || !c.due(name, r, nowMs) {
			return
		}
		topic, err := out.Topic(name)
		if err != nil {
			failed = fmt.Errorf("cannot write watermark records to a repartition topic: %w", err)
			return
		}
		value := repartition.AppendProgress(nil, r.format, r.tasks)
		for p := range topic.Partitions {
			out.Send(topic, p, nil, value, max(nowMs, 0), []kgo.RecordHeader{{Key: flow.ControlHeader, Value: r.behind}})
		}
		for _, t := range writers {
			t.MarkWatermarkSent()
		}
		c.lastSent[name] = &sentWatermarks{r, nowMs, c.renewalEnd(name, r.tasks, nowMs)}
	})
	return failed
}

// renewalEnd returns sentWatermarks.renewalEnd for a record that is sent now. A time that has passed means none.
func (c *WatermarkWriter) renewalEnd(topic string, ps []repartition.Progress, nowMs int64) int64 {
	isActive := func(p repartition.Progress) bool { return !p.Idle }
	switch last := c.lastSent[topic]; {
	case !slices.ContainsFunc(ps, isActive):
		return nowMs
	case last != nil && slices.ContainsFunc(last.tasks, isActive):
		return last.renewalEnd
	}
	return ahead(nowMs, c.idleTimeouts[topic])
}

// SendAgain makes a watermark record due for each topic that the tasks write.
func (c *WatermarkWriter) SendAgain(tasks []*Task) {
	for _, t := range tasks {
		for _, n := range t.sub.Repartitions {
			delete(c.lastSent, c.plan.RepartitionTopic(n))
		}
	}
}

// each calls f for every repartition topic that tasks write, with the writing tasks and their progress.
func (c *WatermarkWriter) each(tasks []*Task, f func(topic string, writers []*Task, r report)) {
	for _, sub := range c.plan.Subs {
		if len(sub.Repartitions) == 0 {
			continue
		}
		var writers []*Task
		for _, t := range tasks {
			if t.ID.Sub == sub.ID && !t.suspended {
				writers = append(writers, t)
			}
		}
		if len(writers) == 0 {
			continue
		}
		slices.SortFunc(writers, func(a, b *Task) int { return int(a.ID.Partition - b.ID.Partition) })
		for _, n := range sub.Repartitions {
			topic := c.plan.RepartitionTopic(n)
			r := report{writers[0].formatOf(n), make([]repartition.Progress, 0, len(writers)), writersCatchingUp(writers, n.ID)}
			for _, t := range writers {
				r.tasks = append(r.tasks, t.orderedProgress(n, c.upstream(topic)))
			}
			f(topic, writers, r)
		}
	}
}

// due reports whether r should be sent to the topic now.
func (c *WatermarkWriter) due(topic string, r report, nowMs int64) bool {
	last := c.lastSent[topic]
	if last == nil || nowMs < last.at || nowMs-last.at >= c.maxIntervals[topic] {
		return true
	}
	renewalEnded := last.at < last.renewalEnd && last.renewalEnd <= nowMs
	changed := renewalEnded || last.format != r.format || !slices.Equal(last.behind, r.behind)
	for _, p := range r.tasks {
		i := slices.IndexFunc(last.tasks, func(q repartition.Progress) bool { return q.Task == p.Task })
		if i < 0 {
			return true // the task started after the last record
		}
		changed = changed || last.tasks[i] != p
	}
	return changed && nowMs-last.at >= c.minInterval
}
