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

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/changelog"
	"github.com/weirstream/weir/internal/store"
)

// Config holds the settings and dependencies of a Manager.
type Config struct {
	Plan     *graph.Plan
	DB       *store.DB
	Topics   changelog.Catalog
	Restorer *changelog.Restorer // separate from the active tasks' restorer, to keep their progress apart
	Admin    *kadm.Client
	Log      *slog.Logger

	Standbys   int
	Zone       string
	WriteDelay time.Duration // the longest that an active task keeps a committed row unwritten

	Runs   func(assignor.Task) bool // reports whether a task is active on this instance
	Busy   func() bool              // reports whether active tasks are restoring; they have priority
	Rejoin func()                   // triggers a rebalance

	// Committed returns the committed offsets of the inputs of tasks, without waiting for open transactions.
	Committed func(context.Context, []assignor.Task) (map[assignor.Task][]checkpoint.Offset, error)
}

// Manager maintains an instance's standby and warm-up replicas. It is safe for concurrent use; mu guards the fields
// below it and all follower calls except Fetch.
type Manager struct {
	cfg      Config
	follower *changelog.Follower
	changed  chan struct{}
	followed chan struct{} // signals that a replica has begun to follow its changelogs
	ready    atomic.Pointer[[]assignor.Task]

	mu         sync.Mutex
	assigned   map[string]assignment // by worker
	replicas   map[assignor.Task]*replica
	failures   map[assignor.Task]int // failed catch-up attempts
	lastRejoin time.Time             // when a rebalance was last triggered
}

// assignment lists the replicas assigned through one worker. awaited is the subset of warm-up replicas.
type assignment struct{ replicas, awaited []assignor.Task }

// replica is the local replica of one task's state.
type replica struct {
	stores      []changelog.Store  // in the order of graph.Sub.Stores
	cancel      context.CancelFunc // cancels the catch-up
	catchUpDone chan struct{}      // closed when catchUp returns
	following   bool
	ready       bool
	isBehind    bool          // it lagged at the last check; a ready replica stays ready, because it still shortens a restore
	endSum      int64         // sum of the end offsets of its changelogs at the last check
	announced   bool          // a rebalance was triggered since it became ready
	commit      *activeCommit // the commit whose closed rows are deleted next; nil if none is known
}

// New returns a manager. Run starts it.
func New(cfg Config) *Manager {
	k := &Manager{cfg: cfg, changed: make(chan struct{}, 1), followed: make(chan struct{}, 1),
		assigned: map[string]assignment{}, replicas: map[assignor.Task]*replica{},
		failures: map[assignor.Task]int{}}
	k.ready.Store(&[]assignor.Task{})
	return k
}

// Run maintains the replicas until ctx is done, then releases their stores.
func (k *Manager) Run(ctx context.Context) (err error) {
	if k.follower, err = k.cfg.Restorer.NewFollower(); err != nil {
		return err
	}
	k.follower.JoinDelay = k.cfg.WriteDelay
	defer k.follower.Close()
	defer k.dropAll()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return k.catchUpLoop(ctx) })
	g.Go(func() error { return k.followAll(ctx) })
	g.Go(func() error { return k.watch(ctx) })
	g.Go(func() error { return k.cleanUpLoop(ctx) })
	return g.Wait()
}

// Report returns the replica status that the instance sends when it joins the group.
func (k *Manager) Report() *assignor.ReplicaStatus {
	return &assignor.ReplicaStatus{Standbys: k.cfg.Standbys, Zone: k.cfg.Zone, Ready: *k.ready.Load()}
}

// Follow sets the replicas assigned through a worker. awaited is the subset whose tasks move here once they have caught
// up.
func (k *Manager) Follow(worker string, replicas, awaited []assignor.Task) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.assigned[worker] = assignment{replicas, awaited}
	for t, c := range k.replicas {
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

// Yield stops replicating a task and releases its stores, so that a local worker can run it.
func (k *Manager) Yield(t assignor.Task) {
	k.mu.Lock()
	c := k.replicas[t]
	if c == nil {
		k.mu.Unlock()
		return
	}
	c.cancel()
	k.mu.Unlock()
	<-c.catchUpDone
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.replicas[t] == c {
		k.drop(t)
	}
}

// wanted reports whether t is assigned as a replica and not active here. The caller must hold k.mu.
func (k *Manager) wanted(t assignor.Task) bool {
	for _, o := range k.assigned {
		if slices.Contains(o.replicas, t) {
			return !k.cfg.Runs(t)
		}
	}
	return false
}

// drop releases a replica's stores; their data stays on disk. The caller must hold k.mu, and no catch-up may be running
// for t.
func (k *Manager) drop(t assignor.Task) {
	c := k.replicas[t]
	delete(k.replicas, t)
	c.cancel()
	for _, s := range c.stores {
		k.follower.Remove(s.TopicPartition())
		s.Part.Release()
	}
	k.report()
}

func (k *Manager) dropAll() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for t := range k.replicas {
		k.drop(t)
	}
}

// report publishes the list of ready replicas. The caller must hold k.mu.
func (k *Manager) report() {
	ready := []assignor.Task{}
	for t, c := range k.replicas {
		if c.ready {
			ready = append(ready, t)
		}
	}
	k.ready.Store(&ready)
}

func (k *Manager) wake() { notify(k.changed) }

func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// pollTimeout bounds a poll, so that added and removed replicas take effect promptly.
const pollTimeout = 500 * time.Millisecond

// followAll applies new changelog records to the replicas until ctx is done.
func (k *Manager) followAll(ctx context.Context) error {
	for ctx.Err() == nil {
		k.mu.Lock()
		next := k.follower.Next()
		k.mu.Unlock()
		next()
		wait, cancel := context.WithTimeout(ctx, pollTimeout)
		fetches := k.follower.Fetch(wait)
		cancel()
		k.mu.Lock()
		bytes, failed := k.follower.Apply(fetches)
		for tp, err := range failed {
			k.fail(tp, err)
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

// fail drops the replica of a changelog partition so that it is restored again. The caller must hold k.mu.
func (k *Manager) fail(tp client.TopicPartition, err error) {
	for t, c := range k.replicas {
		if !c.following || !slices.ContainsFunc(c.stores, func(s changelog.Store) bool { return s.TopicPartition() == tp }) {
			continue
		}
		var broken *store.Error
		if !errors.As(err, &broken) { // the disk monitor logs storage errors
			k.cfg.Log.Info("standby replica cannot follow its changelog; restoring it again", "task", t, "because", err)
		}
		k.drop(t)
		k.wake()
	}
}
