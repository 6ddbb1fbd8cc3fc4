package task

import (
	"errors"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/scheduler"
	"github.com/weirstream/weir/internal/store"
)

// Changed reports whether the task has uncommitted progress.
func (t *Task) Changed() bool {
	return (t.scheduler.Firing() && !t.suspended) || t.mustCommit || t.consumed() != t.consumedAtCommit || t.scheduler.Changed()
}

// Flush implements checkpoint.Participant.
func (t *Task) Flush(commit int64) (err error) {
	defer t.recoverPanic(&err)
	if t.meter != nil {
		defer t.meter.addBusy(time.Now())
	}
	return t.scheduler.Flush(commit)
}

// Offsets implements checkpoint.Participant. A task that made any progress commits all its inputs, even unchanged ones,
// so that the group generation fences it if it is a zombie.
func (t *Task) Offsets() ([]checkpoint.Offset, error) {
	if !t.Changed() {
		return nil, nil
	}
	offsets := make([]checkpoint.Offset, 0, len(t.inputs))
	for i, in := range t.inputs {
		resumed := &t.cfg.Committed[i].Meta
		m := checkpoint.Meta{Topic: resumed.Topic, Partitions: resumed.Partitions, Order: t.order.metadata(in, t.OrderTime())}
		offset, epoch := in.kind.position()
		offsets = append(offsets, checkpoint.Offset{Topic: in.Topic, Partition: in.Partition, Offset: offset, Epoch: epoch, Meta: m})
	}
	t.scheduler.Checkpoint(offsets)
	return offsets, nil
}

// MarkWatermarkSent records that the transaction contains a watermark record from this task, which must therefore
// commit offsets to be fenced.
func (t *Task) MarkWatermarkSent() { t.mustCommit = true }

// MayCommit reports whether the task's progress fits in the offset metadata. If window closing was interrupted at a
// very long key, it must continue before the task can commit.
func (t *Task) MayCommit() bool {
	if !t.scheduler.InStep() {
		return true
	}
	offsets, err := t.Offsets()
	if err != nil {
		return false
	}
	for _, o := range offsets {
		if _, err := o.Meta.Encode(); errors.Is(err, checkpoint.ErrMetaTooLong) {
			return false
		}
	}
	return true
}

// Committed implements checkpoint.Participant.
func (t *Task) Committed(commit, wall int64) {
	t.consumedAtCommit, t.mustCommit = t.consumed(), false
	t.scheduler.Committed()
	t.endOrder.conclude(&t.order)
	for _, check := range t.earlyLookups {
		check.conclude(t.Env, t.ID)
	}
	positions := t.positions()
	for _, o := range t.ops {
		if o.log == nil {
			continue
		}
		if m, ok := t.cfg.Out.(Marker); ok {
			o.log.part.Reach(m.Mark(o.log.topic, t.ID.Partition))
		}
		o.log.part.Passed(t.scheduler.CommitWatermarkOf(o.Operator), positions)
		o.Committed(commit, store.Position{Offset: max(t.cfg.Out.End(o.log.topic, t.ID.Partition), 0), Wall: wall})
	}
}

// TakeDrops returns and resets the counts of dropped records, by operator and reason.
func (t *Task) TakeDrops() map[flow.DropKey]int64 {
	d := t.Env.Drops
	t.Env.Drops, t.lateTotal = map[flow.DropKey]int64{}, countLate(t.lateTotal, d)
	return d
}

// TakeMisses returns and resets the counts of lookups that found no row, by node.
func (t *Task) TakeMisses() (misses map[int32]int64) {
	for node, n := range t.Env.Misses {
		if n == 0 {
			continue
		}
		if misses == nil {
			misses = map[int32]int64{}
		}
		misses[int32(node)], t.Env.Misses[node] = n, 0
	}
	return misses
}

// TakeDeadLetters returns and resets the counts of dead letters, by topic.
func (t *Task) TakeDeadLetters() map[string]int64 {
	if len(t.Env.DeadLetters) == 0 {
		return nil
	}
	l := t.Env.DeadLetters
	t.Env.DeadLetters = map[string]int64{}
	return l
}

// NeededFrom calls f with each changelog that is purged by advancing its log start offset, and the first offset needed
// to restore the last commit. After a bounded run, that is the first offset that the next run needs.
func (t *Task) NeededFrom(f func(topic string, from int64)) {
	for _, o := range t.ops {
		if from, ok := o.NeededFrom(t.scheduler.FiredAtCommit(o.Operator)); ok {
			f(o.log.topic.Name, from)
		}
	}
}

// CommittedProgress returns how far a store had closed according to the committed offsets of its task.
func CommittedProgress(committed []checkpoint.Offset, sub *graph.Sub, n *graph.Node) store.Progress {
	return scheduler.CommittedProgress(committed, sub, n)
}
