package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/storage/restore"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/state"
)

// How long is waited before what could not be begun is tried again.
const (
	againFirst = 100 * time.Millisecond
	againMost  = 10 * time.Second
)

// bringAll brings copies up to date that are to be kept, one after the other: those first whose tasks wait for them.
func (k *Keeper) bringAll(ctx context.Context) error {
	for again := againFirst; ; {
		t, ok := k.next()
		if !ok {
			select {
			case <-ctx.Done():
				return nil
			case <-k.changed:
			}
			continue
		}
		err := k.bring(ctx, t)
		if err == nil {
			again = againFirst
			continue
		}
		if !errors.Is(err, state.ErrLeased) && ctx.Err() == nil {
			k.cfg.Log.Debug("a copy of state could not be read; trying again", "task", t, "error", err)
		}
		if sleep.For(ctx, again) != nil {
			return nil
		}
		again = min(2*again, againMost)
	}
}

// next returns a task whose state is to be copied and is not yet: one that waits for that if there is any, and of those one that has
// failed the fewest times, so that none holds up the others.
func (k *Keeper) next() (next assignor.Task, found bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	consider := func(list []assignor.Task) {
		for _, t := range list {
			if k.copies[t] == nil && k.wanted(t) && (!found || k.tries[t] < k.tries[next]) {
				next, found = t, true
			}
		}
	}
	for _, o := range k.told {
		consider(o.awaited)
	}
	if !found {
		for _, o := range k.told {
			consider(o.copies)
		}
	}
	return next, found
}

// bring reads changelogs up to their ends, and has them followed from there.
func (k *Keeper) bring(ctx context.Context, t assignor.Task) error {
	ctx, cancel := context.WithCancel(ctx)
	c := &held{cancel: cancel, brought: make(chan struct{}), began: map[restore.Place]int64{}}
	k.mu.Lock()
	if !k.wanted(t) {
		k.mu.Unlock()
		cancel()
		return nil
	}
	k.copies[t] = c
	k.mu.Unlock()
	err := k.read(ctx, t, c)
	k.mu.Lock()
	defer k.mu.Unlock()
	defer close(c.brought)
	for _, s := range c.stores {
		if err == nil && ctx.Err() == nil {
			err = k.follower.Add(s)
		}
	}
	if err != nil || ctx.Err() != nil {
		k.tries[t]++
		k.drop(t)
		return err
	}
	delete(k.tries, t)
	c.following = true
	return nil
}

// read leases a task's stores and restores them.
func (k *Keeper) read(ctx context.Context, t assignor.Task, c *held) error {
	for _, n := range k.cfg.Plan.Subs[t.Sub].Stores {
		part, err := k.cfg.DB.Lease(*n.Store, t.Partition)
		if err != nil {
			return err
		}
		c.stores = append(c.stores, restore.StoreOf(k.cfg.Plan, k.cfg.Topics, n, part))
	}
	for k.cfg.Busy() {
		if sleep.For(ctx, againFirst) != nil {
			return ctx.Err()
		}
	}
	starts, err := k.cfg.Admin.ListStartOffsets(ctx, topicsOf(c.stores)...)
	if err != nil {
		return fmt.Errorf("cannot read the starts of changelogs: %w", err)
	}
	for _, s := range c.stores {
		start, _ := starts.Lookup(s.Topic, s.Part.Number())
		c.began[s.Place()] = start.Offset
	}
	return k.cfg.Restorer.Restore(ctx, c.stores)
}

func topicsOf(stores []restore.Store) (names []string) {
	for _, s := range stores {
		if !slices.Contains(names, s.Topic) {
			names = append(names, s.Topic)
		}
	}
	return names
}
