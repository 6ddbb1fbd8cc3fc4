package standby

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/kafka/assignor"
)

const (
	// closeEnough is how many offsets a copy may be behind that is ready: what is left is read within a moment.
	closeEnough = 10_000

	lookSoon   = 200 * time.Millisecond // how often copies are compared with their changelogs while some are not ready
	lookSeldom = 10 * time.Second       // and otherwise
	askAgain   = 10 * time.Second       // how long those copies that are ready wait for others, until their tasks move
)

// watch finds out which copies are ready, and has the group make a new plan when tasks can move here.
func (k *Keeper) watch(ctx context.Context) error {
	t := time.NewTicker(lookSoon)
	defer t.Stop()
	var looked time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
		if time.Since(looked) > lookSeldom || k.hasNews() {
			looked = time.Now()
			k.look(ctx)
		}
	}
}

// hasNews reports whether a copy is followed that is not ready.
func (k *Keeper) hasNews() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range k.copies {
		if c.following && !c.ready {
			return true
		}
	}
	return false
}

// A span is where changelogs begin and end: what is committed of them.
type span struct {
	starts, ends kadm.ListedOffsets
	asked        time.Time
}

// look compares copies with their changelogs.
func (k *Keeper) look(ctx context.Context) {
	topics := k.topics()
	if len(topics) == 0 {
		return
	}
	s := span{asked: time.Now()}
	var err error
	if s.ends, err = k.cfg.Admin.ListCommittedOffsets(ctx, topics...); err != nil {
		return // the next look may tell
	}
	if s.starts, err = k.cfg.Admin.ListStartOffsets(ctx, topics...); err != nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for t, c := range k.copies {
		if c.following {
			k.compare(t, c, s)
		}
	}
	k.report()
	k.ask()
}

// topics are the changelogs that are followed.
func (k *Keeper) topics() (names []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range k.copies {
		if c.following {
			names = append(names, topicsOf(c.stores)...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// compare finds out how new a copy is, and begins it anew if most of what it holds is gone from the changelog: windows and sessions
// that are closed have no deletions there, and would stay here for ever. The caller holds k.mu.
func (k *Keeper) compare(t assignor.Task, c *held, s span) {
	behind, gone, kept := int64(0), int64(0), int64(0)
	for _, store := range c.stores {
		start, ok1 := s.starts.Lookup(store.Topic, store.Part.Number())
		end, ok2 := s.ends.Lookup(store.Topic, store.Part.Number())
		if !ok1 || !ok2 || start.Err != nil || end.Err != nil {
			return
		}
		n, err := k.follower.Behind(store.Place(), end.Offset, s.asked)
		if err != nil {
			k.fail(store.Place(), err)
			return
		}
		if n == math.MaxInt64 {
			return
		}
		behind, gone, kept = behind+n, gone+start.Offset-c.began[store.Place()], kept+end.Offset-start.Offset
	}
	if !c.ready && behind <= closeEnough {
		c.ready = true
		k.cfg.Log.Info("a copy of a task's state is ready", "task", t)
	}
	if gone > max(kept, closeEnough) {
		k.renew(t, c)
	}
}

// renew has a copy read again from the beginning of its changelogs. The caller holds k.mu.
func (k *Keeper) renew(t assignor.Task, c *held) {
	for _, s := range c.stores {
		k.follower.Remove(s.Place())
		if err := s.Part.Clear(); err != nil {
			break // whoever watches the disk says that
		}
	}
	k.drop(t)
	k.wake()
}

// ask has the group make a new plan once the copies are ready for which tasks wait. The caller holds k.mu.
func (k *Keeper) ask() {
	var ready []*held
	all, news := true, false
	for _, o := range k.told {
		for _, t := range o.awaited {
			if c := k.copies[t]; c != nil && c.ready {
				ready, news = append(ready, c), news || !c.told
			} else {
				all = false
			}
		}
	}
	if len(ready) == 0 || time.Since(k.asked) < askAgain && !(all && news) {
		return
	}
	for _, c := range ready {
		c.told = true
	}
	k.asked = time.Now()
	k.cfg.Rejoin()
}
