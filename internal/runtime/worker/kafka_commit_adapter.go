package worker

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// commitLog implements checkpoint.Log for one commit. Its timeout starts after the tasks have been flushed, because
// flushing calls user functions and may be slow.
type commitLog struct {
	client.Fence
	tasks        []*task.Task
	timeout      time.Duration
	flushed      time.Time // when the tasks finished flushing
	acknowledged time.Time // when the brokers had all records

	sourcesUnchanged func() error // see checkGrowth
}

const (
	rebalanceBackoff      = 10 * time.Millisecond // between commit attempts during a rebalance
	generationSyncTimeout = 2 * time.Second       // time allowed for the client to learn a new group generation
)

// Flush implements checkpoint.Log.
func (l *commitLog) Flush(ctx context.Context) error {
	l.flushed = time.Now()
	ctx, cancel := l.withDeadline(ctx)
	defer cancel()
	if err := l.Fence.Flush(ctx); err != nil {
		return err
	}
	if err := l.writeChangelogs(ctx); err != nil {
		return err
	}
	err := l.sourcesUnchanged()
	l.acknowledged = time.Now()
	return err
}

// writeChangelogs writes the changelog records that tasks without transactions have buffered, in the order that loses no result; see
// task.Task.SendChangelogs. All output must be acknowledged.
func (l *commitLog) writeChangelogs(ctx context.Context) error {
	for bufferedChangelogBytes(l.tasks) > 0 {
		if err := l.retryDuringRebalance(ctx, l.Stale); err != nil { // the previous write may have outlasted the session
			return err
		}
		for _, t := range l.tasks {
			if err := t.SendChangelogs(); err != nil {
				return wrapTaskError(t, err)
			}
		}
		if err := l.Fence.Flush(ctx); err != nil {
			return err
		}
	}
	return nil
}

func bufferedChangelogBytes(tasks []*task.Task) (n int64) {
	for _, t := range tasks {
		n += t.BufferedChangelogBytes()
	}
	return n
}

// CommitOffsets implements checkpoint.Log. It retries during a rebalance, when the coordinator may briefly reject
// offsets although the worker still owns the tasks.
func (l *commitLog) CommitOffsets(ctx context.Context, offsets []checkpoint.Offset) error {
	ctx, cancel := l.withDeadline(ctx)
	defer cancel()
	return l.retryDuringRebalance(ctx, func() error { return l.Fence.CommitOffsets(ctx, offsets) })
}

// End implements checkpoint.Log.
func (l *commitLog) End(ctx context.Context) error {
	ctx, cancel := l.withDeadline(ctx)
	defer cancel()
	if err := l.writeExpiries(ctx); err != nil {
		return err
	}
	return l.Fence.End(ctx)
}

// writeExpiries writes the tombstones that tasks without transactions hold until the offsets are committed.
func (l *commitLog) writeExpiries(ctx context.Context) error {
	if !slices.ContainsFunc(l.tasks, (*task.Task).HasExpiries) {
		return nil
	}
	if err := l.retryDuringRebalance(ctx, l.Stale); err != nil {
		return err
	}
	for _, t := range l.tasks {
		t.SendExpiries()
	}
	return l.Fence.Flush(ctx)
}

// checkOwnership returns nil if the worker still owns its tasks and may flush them.
func (l *commitLog) checkOwnership(ctx context.Context) error {
	if !l.Transactional() { // flushed results could not be aborted
		if err := l.sourcesUnchanged(); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	return l.retryDuringRebalance(ctx, l.Stale)
}

func (l *commitLog) withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithDeadline(ctx, l.flushed.Add(l.timeout))
}

// retryDuringRebalance calls f, and retries while it fails only because the group is rebalancing.
func (l *commitLog) retryDuringRebalance(ctx context.Context, f func() error) error {
	began, err := time.Now(), f()
	for {
		groupErr := err
		if errors.Is(err, client.ErrStale) {
			if groupErr = l.ConfirmMembership(ctx); groupErr == nil { // the coordinator confirmed the membership
				err = f()
				continue
			}
		}
		switch {
		case errors.Is(groupErr, kerr.RebalanceInProgress):
		case errors.Is(groupErr, kerr.IllegalGeneration) && time.Since(began) < generationSyncTimeout:
		default:
			return err
		}
		if sleep.For(ctx, rebalanceBackoff) != nil {
			return err
		}
		if !errors.Is(err, client.ErrStale) {
			err = f()
		}
	}
}
