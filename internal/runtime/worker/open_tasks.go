package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/storage/changelog"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// openResult is the outcome of opening a task in the background: its restored stores and start offsets, or an error.
type openResult struct {
	assigned    *assignedTask // the assignment that requested the open
	grant       assignor.Grant
	offsets     []checkpoint.Offset // by input
	needsCommit bool                // the offsets are initial or rewound, and must be committed before processing
	ends        []int64             // last stable offsets, by input
	leaders     map[input]int32     // the leader epochs that the worker's client knew before the offsets were validated
	leases      map[int]*store.Partition
	err         error
}

func (o *openResult) release() {
	for _, p := range o.leases {
		p.Release()
	}
}

// openAsync opens a task in a background goroutine after delay, and sends the result to m.opened.
func (m *taskManager) openAsync(ctx context.Context, g assignor.Grant, delay time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	taskCtx, end := context.WithCancel(m.session.ctx) // outlives ctx, so that the task can commit during shutdown
	entry := &assignedTask{grant: g, ctx: taskCtx, cancel: func() { cancel(); end() }, since: time.Now()}
	m.assigned[task.ID(g.Task)] = entry
	if isAligned(m.cfg.Plan.Subs[g.Sub]) && delay == 0 { // retries must not keep holding back the others
		m.alignment.add(task.ID(g.Task), openingWriter{}, time.Now())
	}
	m.background.Add(1)
	cl, parts := m.session.client, m.session.balancer.Partitions(g.Task)
	go func() {
		defer m.background.Done()
		if sleep.For(ctx, delay) != nil {
			return
		}
		leaders := leaderEpochs(cl, parts)
		o := m.open(ctx, g)
		o.assigned, o.leaders = entry, leaders
		// The balancer sees the assignment before the client has added and paused the partitions.
		if err := cl.AwaitAssigned(ctx, parts); o.err == nil {
			o.err = err
		}
		select {
		case m.opened <- o:
			m.waker.wake()
		case <-ctx.Done():
			o.release()
		}
	}()
}

// open leases a task's stores, resolves its start offsets and restores its state. It runs outside the worker goroutine.
//
// All tasks of an assignment open at once, and each step merges their requests. Exactly-once rests on these properties of the merging:
//
//   - A call gets the response to a request that was sent after the call began; see coalesce.Group. No offset is cached, so none precedes
//     the task's grant, or the abort after which it reopens.
//   - The steps of a task therefore keep their order. It holds its leases and has stable offsets before the ends of its changelogs are
//     listed, so the restore covers every transaction that those offsets include.
//   - Errors are per partition, so a task that must wait for a transaction or a leader retries alone.
//
// Kafka's metadata describes whole topics, so separate requests for each task would cost the square of the partition count. Errors are
// not per partition in one case: at its first start, a task that writes a repartition topic or starts at a timestamp lists that whole
// topic.
func (m *taskManager) open(ctx context.Context, g assignor.Grant) openResult {
	o := openResult{grant: g, leases: map[int]*store.Partition{}}
	if o.err = m.restoreCheck.Do(ctx, m.cfg.Control.CheckRestore); o.err != nil {
		return o
	}
	if o.err = m.cfg.Control.Admit(ctx); o.err != nil {
		return o
	}
	id := task.ID(g.Task)
	if len(m.cfg.Plan.Subs[id.Sub].Repartitions) > 0 {
		if o.err = m.inputCheck.Do(ctx, m.checkReplacedInputs); o.err != nil {
			return o
		}
	}
	if m.cfg.Standbys != nil {
		m.cfg.Standbys.Yield(g.Task)
	}
	var stores []changelog.Store
	for _, n := range m.cfg.Plan.Subs[id.Sub].Stores {
		part, err := m.lease(ctx, n, id.Partition)
		if err != nil {
			o.err = err
			return o
		}
		o.leases[n.ID] = part
		stores = append(stores, changelog.StoreOf(m.cfg.Plan, m.cfg.Catalog, n, part))
	}
	if o.err = m.offsets.resolve(ctx, id, &o); o.err != nil {
		return o
	}
	if o.err = m.cfg.Restorer.Restore(ctx, stores); o.err != nil {
		return o
	}
	o.err = m.cfg.Control.MarkUsage(ctx) // last, so that a release that is stopped while it restores can still be rolled back
	return o
}

func (m *taskManager) checkReplacedInputs(ctx context.Context) error {
	return topics.CheckReplacedInputs(ctx, m.cfg.AdminClient, m.cfg.Plan, m.cfg.Layout, true)
}

// lease acquires a store partition, waiting until its previous owner in this instance has released it.
func (m *taskManager) lease(ctx context.Context, n *graph.Node, partition int32) (*store.Partition, error) {
	t := time.NewTicker(10 * time.Millisecond)
	defer t.Stop()
	for {
		part, err := m.cfg.DB.Lease(*n.Store, partition)
		if !errors.Is(err, store.ErrLeased) {
			return part, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-t.C:
		}
	}
}

// handleOpenFailure schedules another attempt to open a task, or returns an error if the failure is permanent.
func (m *taskManager) handleOpenFailure(ctx context.Context, id task.ID, entry *assignedTask, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	if !isRetryable(err) {
		return fmt.Errorf("task %v cannot start: %w", id, err)
	}
	since := entry.failingSince
	if since.IsZero() {
		since = time.Now()
	}
	loggedAt := entry.loggedAt
	if time.Since(loggedAt) > openFailureLogInterval {
		loggedAt = time.Now()
		m.cfg.Log.Log(ctx, failureLevel(time.Since(since)), "task failed to start; retrying", "task", id, "error", withHint(err))
	}
	entry.cancel()
	grant, wait := entry.grant, 100*time.Millisecond
	if flow.IsTransient(err) {
		wait, _ = m.recordFailure(id, err)
	}
	delete(m.assigned, id)
	m.alignment.remove(id)
	if m.session.balancer.Owned().Holds(grant) {
		m.openAsync(ctx, grant, wait)
		m.assigned[id].failingSince, m.assigned[id].lastErr, m.assigned[id].loggedAt = since, err, loggedAt
	}
	return nil
}

// openFailureLogInterval is the minimum time between log messages about a task that fails to start.
const openFailureLogInterval = 5 * time.Second

// withHint adds a remedy to UNSTABLE_OFFSET_COMMIT, which persists if a transaction hangs.
func withHint(err error) error {
	if !errors.Is(err, kerr.UnstableOffsetCommit) {
		return err
	}
	return fmt.Errorf("%w If this lasts longer than the transaction timeout, a transaction is hanging: streamrun txn list "+
		"--topic __consumer_offsets shows it and how to resolve it", err)
}

// failureLevel returns the log level for a task that has been failing to start for d. Brief failures are normal, for
// example while the previous owner's last transaction completes.
func failureLevel(d time.Duration) slog.Level {
	if d < 5*time.Second {
		return slog.LevelDebug
	}
	return slog.LevelWarn
}

// formatWatermark formats a watermark for log messages.
func formatWatermark(ms int64) string {
	switch ms {
	case eventtime.None:
		return "none"
	case eventtime.Infinite:
		return "end"
	}
	return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano)
}
