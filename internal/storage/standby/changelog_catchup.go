package standby

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/storage/changelog"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// Retry backoff after a failed catch-up.
const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = 10 * time.Second
)

// catchUpRounds is the number of rounds in which the assigned replicas are restored. The replicas of a round share their requests, whose
// size grows with the partition count. Active tasks and new warm-up replicas get priority between rounds.
const catchUpRounds = 8

// catchUpLoop restores newly assigned replicas, warm-up replicas first.
func (k *Manager) catchUpLoop(ctx context.Context) error {
	backoff := sleep.Backoff{Min: minBackoff, Max: maxBackoff}
	for {
		round := k.nextRound()
		if len(round) == 0 {
			select {
			case <-ctx.Done():
				return nil
			case <-k.changed:
			}
			continue
		}
		if k.catchUpAll(ctx, round) {
			backoff.Reset()
			continue
		}
		if backoff.Wait(ctx) != nil {
			return nil
		}
	}
}

// nextRound returns the next replicas to restore. It prefers warm-up replicas, then the fewest failures, so that one failing
// replica cannot starve the others.
func (k *Manager) nextRound() []assignor.Task {
	k.mu.Lock()
	defer k.mu.Unlock()
	var awaited, replicas []assignor.Task
	for _, o := range k.assigned {
		awaited, replicas = append(awaited, o.awaited...), append(replicas, o.replicas...)
	}
	size := (len(replicas) + catchUpRounds - 1) / catchUpRounds
	needsNoRestore := func(t assignor.Task) bool { return k.replicas[t] != nil || !k.wanted(t) }
	round := slices.DeleteFunc(awaited, needsNoRestore)
	if len(round) == 0 {
		round = slices.DeleteFunc(replicas, needsNoRestore)
	}
	slices.SortStableFunc(round, func(a, b assignor.Task) int { return cmp.Compare(k.failures[a], k.failures[b]) })
	return round[:min(size, len(round))]
}

// catchUpAll restores replicas concurrently, and reports whether any succeeded.
func (k *Manager) catchUpAll(ctx context.Context, round []assignor.Task) bool {
	succeeded := make([]bool, len(round))
	var restores sync.WaitGroup
	for i, t := range round {
		restores.Go(func() {
			err := k.catchUp(ctx, t)
			succeeded[i] = err == nil
			if err != nil && !errors.Is(err, store.ErrLeased) && ctx.Err() == nil {
				k.cfg.Log.Debug("cannot restore a standby replica; retrying", "task", t, "error", err)
			}
		})
	}
	restores.Wait()
	return slices.Contains(succeeded, true)
}

// catchUp restores a task's replica and hands it to the follower.
func (k *Manager) catchUp(ctx context.Context, t assignor.Task) error {
	ctx, cancel := context.WithCancel(ctx)
	c := &replica{cancel: cancel, catchUpDone: make(chan struct{})}
	k.mu.Lock()
	if !k.wanted(t) || k.replicas[t] != nil { // two workers can list it during a rebalance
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
