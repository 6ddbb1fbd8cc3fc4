package inspect

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/watermark"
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
		byPartition := map[int32]*Task{}
		for _, reader := range s.Readers() {
			for _, in := range a.Inputs {
				if !t.Reads(reader, in.Topic) {
					continue
				}
				task := byPartition[in.Partition]
				if task == nil {
					task = &Task{Task: assignor.Task{Sub: s.ID, Partition: in.Partition}, Watermark: watermark.None}
					byPartition[in.Partition] = task
				}
				task.Lag += in.Lag
				task.Watermark = max(task.Watermark, in.Meta.Task)
				idle := in.Meta.Idle && (reader.Timing == nil || !reader.Timing.NeverIdle)
				holds := !idle && in.Meta.Partition != watermark.Infinite && !reader.IsLookupOnly()
				if holds && (task.Holding == nil || in.Meta.Partition < task.Holding.Meta.Partition) {
					task.Holding = &in
				}
			}
		}
		for _, task := range byPartition {
			task.Owner, task.IsOwned = owners[task.Task]
			list = append(list, *task)
		}
	}
	slices.SortFunc(list, func(x, y Task) int { return cmp.Or(cmp.Compare(x.Sub, y.Sub), cmp.Compare(x.Partition, y.Partition)) })
	return list
}
