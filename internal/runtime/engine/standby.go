package engine

import (
	"context"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/changelog"
	"github.com/weirstream/weir/internal/storage/standby"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// newStandbys creates the manager of standby replicas. It returns nil for a stateless topology or a bounded run.
func (e *Engine) newStandbys() *standby.Manager {
	if !e.cfg.Plan.HasStores() || e.bounded {
		return nil
	}
	restorer := e.restorer(&changelog.Progress{}, changelog.NewSlots(1))
	if rate := e.cfg.StandbyRate; rate > 0 {
		restorer.Pace = func(ctx context.Context, bytes int64) error {
			return sleep.For(ctx, time.Duration(float64(bytes)/float64(rate)*float64(time.Second)))
		}
	}
	k := standby.New(standby.Config{
		Plan: e.cfg.Plan, DB: e.local.db, Topics: e.catalog, Restorer: restorer, Admin: e.admin, Log: e.cfg.Log,
		Standbys: e.cfg.Standbys, Zone: e.cfg.Zone, WriteDelay: e.cfg.CheckpointAge / 2, Committed: e.committedOffsets,
		Runs: e.workers.isAssigned, Busy: func() bool { return e.health.restoring.Remaining.Load() > 0 }, Rejoin: e.workers.rejoin,
	})
	e.standbys.Store(k)
	return k
}

// committedOffsets implements standby.Config.Committed, with one request.
func (e *Engine) committedOffsets(ctx context.Context, tasks []assignor.Task) (map[assignor.Task][]checkpoint.Offset, error) {
	inputs, readers := map[string][]int32{}, map[client.TopicPartition]assignor.Task{}
	for _, t := range tasks {
		for _, in := range task.Inputs(e.cfg.Plan, task.ID(t), e.layout.Partitions) {
			inputs[in.Topic] = append(inputs[in.Topic], in.Partition)
			readers[client.Partition(in.Topic, in.Partition)] = t
		}
	}
	committed, err := client.CommittedSoFar(ctx, e.client, e.catalog, e.cfg.Plan.App, inputs)
	if err != nil {
		return nil, err
	}
	offsets := map[assignor.Task][]checkpoint.Offset{}
	for p, t := range readers {
		offsets[t] = append(offsets[t], committed[p.Topic][p.Partition])
	}
	return offsets, nil
}
