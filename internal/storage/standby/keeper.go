// Package standby keeps on this instance the state of tasks that other instances run: for those that are to move here, and as
// standbys for the day when the others are gone.
package standby

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/storage/restore"
	"github.com/weirstream/weir/state"
)

// A Config is what a Keeper is made of.
type Config struct {
	Plan     *graph.Plan
	DB       *state.DB
	Topics   restore.Catalog
	Restorer *restore.Restorer // not that of tasks: its progress is not theirs
	Admin    *kadm.Client
	Log      *slog.Logger

	Standbys int
	Zone     string

	Runs   func(assignor.Task) bool // whether a worker of the instance was given a task
	Busy   func() bool              // whether tasks of the instance are being restored: they come first
	Rejoin func()                   // has the group make a new plan
}

// A Keeper keeps copies. Its methods may be called from any goroutine.
type Keeper struct {
	cfg      Config
	follower *restore.Follower
	changed  chan struct{}
	ready    atomic.Pointer[[]assignor.Task]

	mu     sync.Mutex
	told   map[string]orders // by worker
	copies map[assignor.Task]*held
	tries  map[assignor.Task]int // that have failed to bring a copy up to date
	asked  time.Time             // when the group was last asked for a new plan
}

// Orders are what a worker was told of copies.
type orders struct{ copies, awaited []assignor.Task }

// A held copy is one that has been begun.
type held struct {
	stores    []restore.Store
	cancel    context.CancelFunc // ends what brings it up to date
	brought   chan struct{}      // closed when that has ended
	following bool
	ready     bool
	told      bool                    // the group was asked for a new plan since it is
	began     map[restore.Place]int64 // where each changelog began when it was read
}

// New returns a keeper that Run will start.
func New(cfg Config) *Keeper {
	k := &Keeper{cfg: cfg, changed: make(chan struct{}, 1), told: map[string]orders{}, copies: map[assignor.Task]*held{},
		tries: map[assignor.Task]int{}}
	k.ready.Store(&[]assignor.Task{})
	return k
}

// Run keeps copies until ctx ends, and leaves nothing in use.
func (k *Keeper) Run(ctx context.Context) (err error) {
	if k.follower, err = k.cfg.Restorer.NewFollower(); err != nil {
		return err
	}
	defer k.follower.Close()
	defer k.dropAll()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return k.bringAll(ctx) })
	g.Go(func() error { return k.followAll(ctx) })
	g.Go(func() error { return k.watch(ctx) })
	return g.Wait()
}

// Report is what the group is told of the copies.
func (k *Keeper) Report() *assignor.Copying {
	return &assignor.Copying{Standbys: k.cfg.Standbys, Zone: k.cfg.Zone, Ready: *k.ready.Load()}
}

// Follow says which tasks a worker was told to copy the state of, and which of them move here once it is ready.
func (k *Keeper) Follow(worker string, copies, awaited []assignor.Task) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.told[worker] = orders{copies, awaited}
	for t, c := range k.copies {
		if !k.wanted(t) {
			c.cancel()
			if c.following {
				k.drop(t)
			}
		}
	}
	k.report()
	k.wake()
}

// Yield gives up the copy of a task that one of the instance's workers is to run.
func (k *Keeper) Yield(t assignor.Task) {
	k.mu.Lock()
	c := k.copies[t]
	if c == nil {
		k.mu.Unlock()
		return
	}
	c.cancel()
	k.mu.Unlock()
	<-c.brought
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.copies[t] == c {
		k.drop(t)
	}
}

// wanted reports whether a copy is to be kept. The caller holds k.mu.
func (k *Keeper) wanted(t assignor.Task) bool {
	for _, o := range k.told {
		if slices.Contains(o.copies, t) {
			return !k.cfg.Runs(t)
		}
	}
	return false
}

// drop gives a copy's stores back; what they hold stays for a while. The caller holds k.mu, and nothing brings the copy up to date.
func (k *Keeper) drop(t assignor.Task) {
	c := k.copies[t]
	delete(k.copies, t)
	c.cancel()
	for _, s := range c.stores {
		k.follower.Remove(s.Place())
		s.Part.Release()
	}
	k.report()
}

func (k *Keeper) dropAll() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for t := range k.copies {
		k.drop(t)
	}
}

// report makes known which copies are ready. The caller holds k.mu.
func (k *Keeper) report() {
	ready := []assignor.Task{}
	for t, c := range k.copies {
		if c.ready {
			ready = append(ready, t)
		}
	}
	k.ready.Store(&ready)
}

func (k *Keeper) wake() {
	select {
	case k.changed <- struct{}{}:
	default:
	}
}

// fetchFor bounds how long changes are waited for, until it is looked which copies there are to follow.
const fetchFor = 500 * time.Millisecond

// followAll writes what the changelogs of copies get.
func (k *Keeper) followAll(ctx context.Context) error {
	for ctx.Err() == nil {
		k.mu.Lock()
		next := k.follower.Next()
		k.mu.Unlock()
		next()
		wait, cancel := context.WithTimeout(ctx, fetchFor)
		fetches := k.follower.Fetch(wait)
		cancel()
		k.mu.Lock()
		bytes, failed := k.follower.Take(fetches)
		for place, err := range failed {
			k.fail(place, err)
		}
		k.mu.Unlock()
		if k.cfg.Restorer.Pace != nil {
			if err := k.cfg.Restorer.Pace(ctx, bytes); err != nil {
				return nil
			}
		}
	}
	return nil
}

// fail drops the copy that a changelog belongs to. What can be had of it is read anew. The caller holds k.mu.
func (k *Keeper) fail(place restore.Place, err error) {
	for t, c := range k.copies {
		if !c.following || !slices.ContainsFunc(c.stores, func(s restore.Store) bool { return s.Place() == place }) {
			continue
		}
		var broken *state.Error
		if !errors.As(err, &broken) { // whoever watches the disk says that
			k.cfg.Log.Info("the copy of a task's state is read again", "task", t, "because", err)
		}
		k.drop(t)
		k.wake()
	}
}
