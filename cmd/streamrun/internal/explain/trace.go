package explain

import (
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/query/activity"
)

// A Step is one input partition on the path from a store to the cause of its delay.
type Step struct {
	Task      string `json:"task"` // that reads it
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Watermark string `json:"watermark,omitempty"`
	Lag       int64  `json:"lag"`

	Reader int `json:"operator"` // ID of the operator that reads the topic
}

// A trace collects the findings and the path of one answer.
type trace struct {
	*Snapshot
	tasks    []task // of the store whose watermark is followed
	findings []Finding
	path     []Step
}

func (tr *trace) add(f Finding, found bool) bool {
	if found && !slices.Contains(tr.findings, f) {
		tr.findings = append(tr.findings, f)
	}
	return found
}

func step(t task, in input) Step {
	return Step{
		Task: t.id.String(), Topic: in.Topic, Partition: in.Partition.Partition, Watermark: activity.Time(in.Meta.Partition), Lag: in.lag(),
		Reader: in.reader.ID,
	}
}

// followWatermark follows the lowest input that is neither idle nor lookup-only to a source partition. need is the watermark
// that the stage must reach, or eventtime.None.
func (tr *trace) followWatermark(t task, stage int, need int64) {
	own, all := tr.sources([]task{t}, stage, need), tr.sources(tr.tasks, stage, need)
	// A path cannot return to a stage, so it is shorter than the number of partitions. The limit guards against an invalid description.
	for range len(tr.Partitions) {
		tr.add(tr.notRunning(t))
		in, ok := t.holder(stage)
		if !ok {
			tr.explainIdle(t, stage)
			return
		}
		tr.path = append(tr.path, step(t, in))
		if !in.isInternal() {
			if !tr.add(tr.futureRecords(t, in)) && !tr.explainUndelivered(t, in) {
				tr.explainSources(source{input: in, need: need, path: tr.path}, own, all)
			}
			return
		}
		writers, sink := tr.writers(in.Topic)
		timing := timingOf(sink)
		slowest, sent, ok := slowestWriter(writers, timing.Stage)
		sent = flow.Behind(sent, timing.Delay)
		// The topic's own delay is the cause only if the writers have sent a watermark that would make a difference.
		if (!ok || sent > in.Meta.Partition && sent >= need) && tr.explainUndelivered(t, in) {
			return
		}
		switch {
		case len(writers) == 0:
			tr.add(missingTopic, true)
			return
		case !ok:
			slowest = writers[0]
		case need != eventtime.None && sent >= need:
			tr.add(finding(Advancing, "Wait for the next commit.", "The watermark is on its way through %v.", in), true)
			return
		}
		t, stage, need = slowest, timing.Stage, flow.Shift(need, timing.Delay)
	}
}

var missingTopic = finding(MissingTopic, "Create the source topics, and start the job once so that it creates its internal topics.",
	"An input topic does not exist.")

// slowestWriter returns the task that holds back the watermark of a repartition topic. ok is false if all are idle.
func slowestWriter(writers []task, stage int) (slowest task, sent int64, ok bool) {
	for _, t := range writers {
		_, isActive := t.holder(stage)
		if _, fired := t.watermarks(stage); (isActive || t.followsClock(stage)) && (!ok || fired < sent) {
			slowest, sent, ok = t, fired, true
		}
	}
	return slowest, sent, ok
}

// explainIdle explains a task whose inputs are all idle.
func (tr *trace) explainIdle(t task, stage int) {
	if t.followsClock(stage) {
		tr.add(finding(Advancing, "Nothing to do: windows close as time passes.",
			"All inputs of task %v are idle, so its watermark follows the clock.", t.id), true)
		return
	}
	// An idle flag is obsolete if records are waiting upstream.
	if tr.followRecords(t, topicSet{}, true) {
		return
	}
	var topics []string
	tr.walk(t, topicSet{}, func(t task, in input, path []Step) bool {
		if !in.isInternal() && !in.timing.LookupOnly && !slices.Contains(topics, in.Topic) {
			if topics = append(topics, in.Topic); len(topics) == 1 {
				tr.path = append(tr.path, path...)
			}
		}
		return true
	})
	tr.add(tr.allIdle(topics), true)
}

// followRecords finds the nearest input, at t or upstream, whose records are not being processed.
func (tr *trace) followRecords(t task, followed topicSet, onlyEventTime bool) (found bool) {
	tr.walk(t, followed, func(t task, in input, path []Step) bool {
		if onlyEventTime && in.timing.LookupOnly {
			return true
		}
		if len(tr.Group.Members) > 0 { // otherwise the caller has reported it, and the first task would end the search
			found = tr.add(tr.notRunning(t))
		}
		if found = found || in.isBehind() || in.isBlocked(); found {
			tr.path = append(tr.path, path...)
			tr.explainUndelivered(t, in)
		}
		return !found
	})
	return found
}

type topicSet map[string]bool

// walk visits the inputs of a task and of all tasks upstream, nearest first, until visit returns false. It skips the writers of
// the topics in followed, and adds the topics that it follows.
func (s *Snapshot) walk(from task, followed topicSet, visit func(t task, in input, path []Step) bool) {
	type entry struct {
		task
		path []Step
	}
	seen := map[assignor.Task]bool{from.id: true}
	for queue := []entry{{task: from}}; len(queue) > 0; queue = queue[1:] {
		at := queue[0]
		for _, in := range at.inputs {
			path := append(slices.Clone(at.path), step(at.task, in))
			if !visit(at.task, in, path) {
				return
			}
			if !in.isInternal() || followed[in.Topic] {
				continue
			}
			followed[in.Topic] = true
			writers, _ := s.writers(in.Topic)
			for _, t := range writers {
				if !seen[t.id] {
					seen[t.id] = true
					queue = append(queue, entry{t, path})
				}
			}
		}
	}
}
