package database

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// ErrReassigned means that the instance's tasks changed while Drain was waiting.
var ErrReassigned = errors.New("the backfill could not confirm that its database sinks have written all rows, because its " +
	"tasks stopped or were reassigned; correct any error that follows, and deploy again to continue the backfill")

// Drain waits until every row committed by the instance's tasks has been applied or handled by the error policy. tasks is the
// number of tasks that the caller saw finish. Drain returns the failure of a follower, ErrReassigned, or an error once ctx ends.
func (k *Manager) Drain(ctx context.Context, tasks int) error {
	followers, owned := k.snapshot()
	if owned != tasks {
		return ErrReassigned
	}
	complete, err := k.await(ctx, followers, func(f *follower) bool { return f.gone.Load() })
	switch {
	case k.Err() != nil:
		return k.Err()
	case err == nil && !complete:
		return ErrReassigned
	}
	return err
}

// Finish waits for the followers after the workers have left the group. It does not wait for a follower that has failed, or
// whose log another instance has claimed.
func (k *Manager) Finish(ctx context.Context) error {
	_, err := k.await(ctx, k.all(), func(f *follower) bool { return f.gone.Load() || f.fenced.Load() })
	return err
}

// await waits until each follower has reached the current end of its log or is abandoned, and reports whether all reached it.
// It ends the wait of incomplete batches.
func (k *Manager) await(ctx context.Context, followers []*follower, abandoned func(*follower) bool) (complete bool, _ error) {
	if len(followers) == 0 {
		return true, nil
	}
	ends, err := k.endOffsets(ctx, followers)
	if err != nil {
		return false, err
	}
	for _, f := range followers {
		end, _ := ends.Lookup(f.topic, f.partition)
		f.batcher.flush(end.Offset)
	}
	complete = true
	for _, f := range followers {
		end, _ := ends.Lookup(f.topic, f.partition)
		for f.next.Load() < end.Offset {
			if abandoned(f) {
				complete = false
				break
			}
			if err := sleep.For(ctx, 5*time.Millisecond); err != nil {
				return false, err
			}
		}
	}
	return complete, nil
}

// endOffsets retries until it has the high watermark of every follower's partition. Stale metadata can omit a new partition,
// which must not be mistaken for an empty one.
func (k *Manager) endOffsets(ctx context.Context, followers []*follower) (kadm.ListedOffsets, error) {
	for {
		ends, err := k.cfg.Ends.ListEndOffsets(ctx, topics(followers)...)
		unknown := func(f *follower) bool {
			end, ok := ends.Lookup(f.topic, f.partition)
			return !ok || end.Err != nil
		}
		if err == nil && !slices.ContainsFunc(followers, unknown) {
			return ends, nil
		}
		if err := sleep.For(ctx, minBackoff); err != nil {
			return nil, err
		}
	}
}
