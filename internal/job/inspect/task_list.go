package inspect

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/kafka/assignor"
)

// Task holds the owner, lag and watermark of a task.
type Task struct {
	assignor.Task
	Owner     Member
	IsOwned   bool
	Lag       int64
	Watermark int64  // committed
	Holding   *Input // input with the lowest watermark, ignoring idle, finished and lookup-only inputs; may be nil
}

// List lists the tasks of a topology.
func (a *App) List(t *describe.Topology) (list []Task) {
	owners := a.Owners()
	for _, s := range t.Subs {
		byPartition, mayBeLookups := map[int32]*Task{}, map[int32][]*Input{}
		for _, reader := range s.Readers() {
			for _, in := range a.Inputs {
				if !t.Reads(reader, in.Topic) {
					continue
				}
				task := byPartition[in.Partition]
				if task == nil {
					task = &Task{Task: assignor.Task{Sub: s.ID, Partition: in.Partition}, Watermark: eventtime.None}
					byPartition[in.Partition] = task
				}
				task.Lag += in.Lag
				task.Watermark = max(task.Watermark, in.Meta.Task)
				idle := in.Meta.Idle && (reader.Timing == nil || !reader.Timing.NeverIdle)
				holds := !idle && in.Meta.Partition != eventtime.Infinite && !reader.IsLookupOnly()
				if holds && (task.Holding == nil || in.Meta.Partition < task.Holding.Meta.Partition) {
					task.Holding = &in
				}
				if holds && reader.Timing == nil {
					mayBeLookups[in.Partition] = append(mayBeLookups[in.Partition], &in)
				}
			}
		}
		for _, task := range byPartition {
			// An outline does not say which inputs only serve lookups. If the watermark equals that of an input, it has ignored lower ones.
			inputs := mayBeLookups[task.Partition]
			if i := slices.IndexFunc(inputs, func(in *Input) bool { return in.Meta.Partition == task.Watermark }); i >= 0 {
				task.Holding = inputs[i]
			}
			task.Owner, task.IsOwned = owners[task.Task]
			list = append(list, *task)
		}
	}
	slices.SortFunc(list, func(x, y Task) int { return cmp.Or(cmp.Compare(x.Sub, y.Sub), cmp.Compare(x.Partition, y.Partition)) })
	return list
}
