package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/changelog"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/state"
)

// Retry backoff after a failed catch-up.
const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = 10 * time.Second
)

// catchUpLoop restores newly assigned replicas one at a time, warm-up replicas first.
func (k *Manager) catchUpLoop(ctx context.Context) error {
	for backoff := minBackoff; ; {
		t, ok := k.next()
		if !ok {
			select {
			case <-ctx.Done():
				return nil
			case <-k.changed:
			}
			continue
		}
		err := k.catchUp(ctx, t)
		if err == nil {
			backoff = minBackoff
			continue
		}
		if !errors.Is(err, state.ErrLeased) && ctx.Err() == nil {
			k.cfg.Log.Debug("cannot restore a standby replica; retrying", "task", t, "error", err)
		}
		if sleep.For(ctx, backoff) != nil {
			return nil
		}
		backoff = min(2*backoff, maxBackoff)
	}
}

// next returns the next replica to restore. It prefers warm-up replicas, then the fewest failures, so that one failing
// replica cannot starve the others.
func (k *Manager) next() (next assignor.Task, found bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	consider := func(list []assignor.Task) {
		for _, t := range list {
			if k.replicas[t] == nil && k.wanted(t) && (!found || k.failures[t] < k.failures[next]) {
				next, found = t, true
			}
		}
	}
	for _, o := range k.assigned {
		consider(o.awaited)
	}
	if !found {
		for _, o := range k.assigned {
			consider(o.replicas)
		}
	}
	return next, found
}

// catchUp restores a task's replica and hands it to the follower.
func (k *Manager) catchUp(ctx context.Context, t assignor.Task) error {
	ctx, cancel := context.WithCancel(ctx)
	c := &replica{cancel: cancel, catchUpDone: make(chan struct{}), startOffsets: map[client.TopicPartition]int64{}}
	k.mu.Lock()
	if !k.wanted(t) {
		k.mu.Unlock()
		cancel()
		return nil
	}
	k.replicas[t] = c
	k.mu.Unlock()
	err := k.read(ctx, t, c)
	k.mu.Lock()
	defer k.mu.Unlock()
	defer close(c.catchUpDone)
	for _, s := range c.stores {
		if err == nil && ctx.Err() == nil {
			err = k.follower.Add(s)
		}
	}
	if err != nil || ctx.Err() != nil {
		k.failures[t]++
		k.drop(t)
		return err
	}
	delete(k.failures, t)
	c.following = true
	notify(k.followed)
	return nil
}

// read leases a task's stores and restores them.
func (k *Manager) read(ctx context.Context, t assignor.Task, c *replica) error {
	for _, n := range k.cfg.Plan.Subs[t.Sub].Stores {
		part, err := k.cfg.DB.Lease(*n.Store, t.Partition)
		if err != nil {
			return err
		}
		c.stores = append(c.stores, changelog.StoreOf(k.cfg.Plan, k.cfg.Topics, n, part))
	}
	for k.cfg.Busy() {
		if sleep.For(ctx, minBackoff) != nil {
			return ctx.Err()
		}
	}
	starts, err := k.cfg.Admin.ListStartOffsets(ctx, topicsOf(c.stores)...)
	if err != nil {
		return fmt.Errorf("cannot list changelog start offsets: %w", err)
	}
	for _, s := range c.stores {
		start, _ := starts.Lookup(s.Topic, s.Part.Number())
		c.startOffsets[s.TopicPartition()] = start.Offset
	}
	return k.cfg.Restorer.Restore(ctx, c.stores)
}

func topicsOf(stores []changelog.Store) (names []string) {
	for _, s := range stores {
		if !slices.Contains(names, s.Topic) {
			names = append(names, s.Topic)
		}
	}
	return names
}
