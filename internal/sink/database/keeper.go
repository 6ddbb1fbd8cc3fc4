// Package database keeps databases as new as the logs that hold what they are to have.
//
// Tasks write to a log in their transactions. A follower for each partition of a log claims it in the database, asks that how
// far it stands, and writes there what has been committed since: after a crash as at any other time.
package database

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/metrics"
)

// A Config is what a Keeper is made of.
type Config struct {
	Plan    *graph.Plan
	Catalog *client.Catalog
	Admin   *kadm.Client
	Options []kgo.Opt // of clients
	Fetch   int32     // bytes of a log that are fetched at a time
	Log     *slog.Logger
	Metrics *metrics.App

	MostWaiting int64 // instead of the constant, unless 0
}

// A Keeper follows the logs of the tasks that an instance has. Its methods may be called from any goroutine.
type Keeper struct {
	cfg    Config
	life   context.Context // of the followers
	end    context.CancelFunc
	failed context.Context // canceled with the first failure of a follower
	fail   context.CancelCauseFunc

	running   sync.WaitGroup
	mu        sync.Mutex
	given     map[string][]task.ID // by worker
	followers map[place]*follower
	health    map[int]*health // by node
}

// A place is a partition of the log of a node.
type place struct {
	node      int
	partition int32
}

// New returns a keeper that follows nothing yet. Close must be called.
func New(cfg Config) *Keeper {
	k := &Keeper{cfg: cfg, given: map[string][]task.ID{}, followers: map[place]*follower{}, health: map[int]*health{}}
	k.failed, k.fail = context.WithCancelCause(context.Background())
	k.life, k.end = context.WithCancel(context.Background())
	for _, s := range cfg.Plan.Subs {
		for _, n := range s.Databases {
			k.health[n.ID] = &health{name: n.Name, log: cfg.Log, failing: map[int32]error{}}
		}
	}
	return k
}

// Own says which tasks the group has given to a worker. Until it says otherwise, or another instance claims them, their logs
// are followed.
func (k *Keeper) Own(worker string, tasks []task.ID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.life.Err() != nil {
		return
	}
	k.given[worker] = tasks
	want := map[place]bool{}
	for _, tasks := range k.given {
		for _, id := range tasks {
			for _, n := range k.cfg.Plan.Subs[id.Sub].Databases {
				want[place{n.ID, id.Partition}] = true
			}
		}
	}
	for at, f := range k.followers {
		if !want[at] {
			f.stop()
			delete(k.followers, at)
		}
	}
	for at := range want {
		if k.followers[at] == nil {
			k.begin(at)
		}
	}
}

// owns returns an error unless the group knows the worker that has a task. One that was away for longer than its session may not
// know yet that another has the task now: it must not take the log from him.
func (k *Keeper) owns(ctx context.Context, id task.ID) error {
	groups, err := k.cfg.Admin.DescribeGroups(ctx, k.cfg.Plan.App)
	if err != nil {
		return &brokersError{err}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, m := range groups[k.cfg.Plan.App].Members {
		if m.InstanceID != nil && slices.Contains(k.given[*m.InstanceID], id) {
			return nil
		}
	}
	return &brokersError{fmt.Errorf("group %s does not know the worker that task %v was given to", k.cfg.Plan.App, id)}
}

// begin follows a log. The caller holds k.mu.
func (k *Keeper) begin(at place) {
	ctx, stop := context.WithCancel(k.life)
	f := newFollower(k, k.cfg.Plan.Nodes[at.node], at.partition, stop)
	k.followers[at] = f
	k.running.Add(1)
	go func() {
		defer k.running.Done()
		defer f.end()
		if err := f.run(ctx); err != nil {
			k.fail(err) // before f.end, so that Drain sees why the follower is gone
		}
	}()
}

// all returns the followers, in no order.
func (k *Keeper) all() []*follower {
	list, _ := k.snapshot()
	return list
}

// snapshot returns the followers and the number of tasks that the instance owns at the same moment.
func (k *Keeper) snapshot() (list []*follower, tasks int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, f := range k.followers {
		list = append(list, f)
	}
	for _, given := range k.given {
		tasks += len(given)
	}
	return list, tasks
}

// of returns the followers of a task's logs.
func (k *Keeper) of(id task.ID) (list []*follower) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, n := range k.cfg.Plan.Subs[id.Sub].Databases {
		if f := k.followers[place{n.ID, id.Partition}]; f != nil {
			list = append(list, f)
		}
	}
	return list
}

// Crowded reports whether so much waits in the logs of a task that it should do no more for now.
func (k *Keeper) Crowded(id task.ID) bool {
	return slices.ContainsFunc(k.of(id), func(f *follower) bool { return f.crowded.Load() })
}

// NeededFrom calls f with each log of a task, and the offset before which nothing of it is needed any more. That is what the database
// held when this was last asked: a replica that takes its place may lack the latest transactions.
func (k *Keeper) NeededFrom(id task.ID, f func(topic string, from int64)) {
	for _, log := range k.of(id) {
		held := log.held.Load()
		f(log.topic, min(log.settled.Swap(held), held, log.kept.Load()))
	}
}

// Run looks after the followers until ctx ends, and returns why one of them cannot go on as soon as that happens.
func (k *Keeper) Run(ctx context.Context) error {
	t := time.NewTicker(lookEvery)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-k.failed.Done():
			return k.Err()
		case <-t.C:
			k.look(ctx)
		}
	}
}

// Err returns the first failure of a follower, or nil. After Close the result is final.
func (k *Keeper) Err() error { return context.Cause(k.failed) }

// Close stops following.
func (k *Keeper) Close() {
	k.mu.Lock()
	k.end()
	k.mu.Unlock()
	k.running.Wait()
}
