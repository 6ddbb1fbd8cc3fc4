package worker

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// A ledger is what one interval is committed to. Its time begins when the tasks
// have been flushed: that calls users' functions, and may take long.
type ledger struct {
	client.Fence
	timeout time.Duration
	flushed time.Time // when the tasks had been

	sourcesUnchanged func() error // see checkGrowth
}

const (
	again    = 10 * time.Millisecond // how long a commit waits that the group does not take for now
	learning = 2 * time.Second       // how long the client may take to learn of a generation that the group has begun
)

// Flush implements checkpoint.Log.
func (l *ledger) Flush(ctx context.Context) error {
	l.flushed = time.Now()
	ctx, cancel := l.bounded(ctx)
	defer cancel()
	if err := l.Fence.Flush(ctx); err != nil {
		return err
	}
	return l.sourcesUnchanged()
}

// CommitOffsets implements checkpoint.Log. A group that rebalances may not take
// offsets for a moment, though the tasks stay with the worker, or are its own
// until it joins again: it is asked until it does.
func (l *ledger) CommitOffsets(ctx context.Context, offsets []checkpoint.Offset) error {
	ctx, cancel := l.bounded(ctx)
	defer cancel()
	return l.settled(ctx, func() error { return l.Fence.CommitOffsets(ctx, offsets) })
}

// End implements checkpoint.Log.
func (l *ledger) End(ctx context.Context) error {
	ctx, cancel := l.bounded(ctx)
	defer cancel()
	return l.Fence.End(ctx)
}

// Mine returns nil if the interval's rows may go to their changelogs.
func (l *ledger) Mine(ctx context.Context) error {
	if !l.Transactional() { // flushed results could not be aborted
		if err := l.sourcesUnchanged(); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	return l.settled(ctx, l.Stale)
}

func (l *ledger) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithDeadline(ctx, l.flushed.Add(l.timeout))
}

// settled calls f again for as long as it fails only because the group is
// rebalancing.
func (l *ledger) settled(ctx context.Context, f func() error) error {
	began, err := time.Now(), f()
	for {
		answer := err
		if errors.Is(err, client.ErrStale) {
			if answer = l.Ask(ctx); answer == nil { // the group has been heard
				err = f()
				continue
			}
		}
		switch {
		case errors.Is(answer, kerr.RebalanceInProgress):
		case errors.Is(answer, kerr.IllegalGeneration) && time.Since(began) < learning:
		default:
			return err
		}
		if sleep.For(ctx, again) != nil {
			return err
		}
		if !errors.Is(err, client.ErrStale) {
			err = f()
		}
	}
}
