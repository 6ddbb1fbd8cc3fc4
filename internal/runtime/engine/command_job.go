package engine

import (
	"context"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/job/command"
)

// CommandJob returns the topology and settings for a command that runs instead of the engine, or beside it. Side runs must
// not overlap with the workers.
func (e *Engine) CommandJob() *command.Job {
	return &command.Job{
		Plan: e.declared, Client: e.clientOptions(), ExactlyOnce: e.cfg.ExactlyOnce, TransactionTimeout: e.cfg.TransactionTimeout,
		Replication: e.cfg.Replication, InternalTopicConfig: e.cfg.InternalTopicConfig, Log: e.cfg.Log, FS: e.cfg.Replaced.FS,
		Release: e.release(), NewSideRun: e.newSideRun, OrderWait: e.cfg.OrderWait, MemoryLimit: e.cfg.MemoryLimit,
	}
}

// sideRunCommitInterval limits the commit interval of a side run, whose last commits are part of a deployment's pause.
const sideRunCommitInterval = 100 * time.Millisecond

// newSideRun gives every side run the same instance ID, so that it fences its predecessor at once.
func (e *Engine) newSideRun(slice *graph.Plan, files vfs.FS, dir string, pacer task.Pacer) command.SideRun {
	cfg := *e.cfg
	cfg.Plan, cfg.StateDir, cfg.Pacer, cfg.Instance, cfg.ExactlyOnce = slice, dir, pacer, "backfill", true
	cfg.Replaced.FS = files
	cfg.OrderWait = 0 // a side run has no live input
	cfg.CommitInterval, cfg.Log = min(cfg.CommitInterval, sideRunCommitInterval), command.WarningsOnly(cfg.Log.With("side_run", slice.App))
	cfg.Standbys, cfg.Queries, cfg.Metrics, cfg.Tracer, cfg.CaptureFailure, cfg.Deploy.Dest = 0, nil, nil, nil, nil, ""
	cfg.Replaced.StallWarnAfter = math.MaxInt64 // the pacer moves the watermark of a quiet partition
	return sideRun{New(cfg)}
}

// sideRun implements command.SideRun.
type sideRun struct{ engine *Engine }

func (s sideRun) Run(ctx context.Context) error {
	s.engine.Leave()
	return s.engine.Run(ctx, false)
}

func (s sideRun) AwaitDatabases(ctx context.Context) error {
	k := s.engine.databases.Load()
	if k == nil {
		return nil
	}
	return k.Drain(ctx, s.engine.layout.Total())
}
