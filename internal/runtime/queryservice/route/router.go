// Package route finds who can answer a question about an app's state, and asks him: this instance, the one that runs the task, or
// one that keeps a copy.
package route

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// A Config is what a Router is made of.
type Config struct {
	App    string
	Stores query.Stores
	Own    query.Holder // what this instance has
	// Instance returns the ID of this instance. It is called only after Stores has returned a store.
	Instance func() string
	// Group asks the brokers for the app's consumer group: see GroupOf.
	Group func(context.Context) (*Group, error)
	// Generation is the newest of the group that this instance knows of.
	Generation func() int32
	// Counted hears of each question how it ended.
	Counted func(result Result, took time.Duration)
	// Patience is how long a partition is waited for that nobody answers for, if the caller's context does not say it; 5 s unless set.
	Patience time.Duration
}

// A Router asks whoever can answer. It is safe for concurrent use.
type Router struct {
	cfg     Config
	lookout lookout
	peers   *peers
}

var _ query.Router = (*Router)(nil)

// New returns a router. It asks nobody before it is asked.
func New(cfg Config) *Router {
	if cfg.Patience == 0 {
		cfg.Patience = 5 * time.Second
	}
	return &Router{cfg: cfg, lookout: lookout{ask: cfg.Group, generation: cfg.Generation, every: lookEvery}, peers: newPeers(cfg.App)}
}

// Close gives connections back.
func (r *Router) Close() { r.peers.close() }

// Ask implements query.Router. Pages without rows are passed over. What nobody answers for is asked again until the context ends,
// or for Patience if it has no deadline; then the error is a *MovingError.
func (r *Router) Ask(ctx context.Context, q query.Request) (a query.Answer, err error) {
	began := time.Now()
	if _, has := ctx.Deadline(); !has {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.cfg.Patience)
		defer cancel()
	}
	defer func() { r.cfg.Counted(resultOf(err), time.Since(began)) }()
	s, err := r.store(ctx, q.Store)
	if err != nil {
		return query.Answer{}, err
	}
	for {
		a, err = query.SweepParallel(ctx, s, q, func(ctx context.Context, partition int32, q query.Request) (query.Answer, error) {
			return r.askOne(ctx, s, partition, q)
		}, searchParallelism)
		if errors.Is(err, ErrBusy) {
			err = query.Classify(err, query.ErrNotReady)
		}
		if err != nil || len(a.Rows) > 0 || len(a.Next) == 0 {
			return a, err
		}
		q.Page = a.Next
	}
}

// searchParallelism is how many partitions are searched for a key at a time. The first query to a partition waits for its next commit.
const searchParallelism = 16

// How long is waited before those are asked again who did not have a partition.
const (
	againFirst = 10 * time.Millisecond
	againMost  = 250 * time.Millisecond
)

// store waits for an instance that starts.
func (r *Router) store(ctx context.Context, name string) (query.Store, error) {
	for pause := againFirst; ; pause = min(2*pause, againMost) {
		s, err := r.cfg.Stores.Store(name)
		if !errors.Is(err, query.ErrNotReady) || sleep.For(ctx, pause) != nil {
			return s, err
		}
	}
}

// askOne asks for one partition until somebody answers.
func (r *Router) askOne(ctx context.Context, s query.Store, partition int32, q query.Request) (query.Answer, error) {
	var since time.Time // any group will do at first
	began := time.Now()
	for pause := againFirst; ; pause = min(2*pause, againMost) {
		round := time.Now()
		a, err := r.try(ctx, since, s, partition, q)
		if err == nil || !passes(err) {
			return a, err
		}
		if sleep.For(ctx, pause) != nil {
			if errors.Is(ctx.Err(), context.Canceled) {
				return query.Answer{}, ctx.Err()
			}
			return query.Answer{}, &MovingError{Store: s.Name, Partition: partition, Waited: time.Since(began), Why: err}
		}
		since = round
	}
}

// passes reports whether an error is one of a partition that moves, or of an instance that has gone.
func passes(err error) bool {
	for _, is := range []error{query.ErrElsewhere, query.ErrNotReady, errAway, errStranger, errNoOwner, context.DeadlineExceeded} {
		if errors.Is(err, is) {
			return true
		}
	}
	return false
}

// try asks this instance and then others, each once: those that the brokers named after since.
func (r *Router) try(ctx context.Context, since time.Time, s query.Store, partition int32, q query.Request) (query.Answer, error) {
	a, err := r.cfg.Own.Answer(ctx, partition, q)
	opens := errors.Is(err, query.ErrNotReady)
	if s.Everywhere || !errors.Is(err, query.ErrElsewhere) && !(opens && q.Stale > 0) {
		return a, err
	}
	group, gerr := r.lookout.since(ctx, since)
	if gerr != nil {
		return query.Answer{}, fmt.Errorf("%w: %w", errNoOwner, gerr)
	}
	t := assignor.Task{Sub: int32(s.Sub), Partition: partition}
	owner, isOwned := group.owners[t]
	why := err
	if !isOwned && !opens {
		why = errNoOwner
	}
	switch {
	case !isOwned:
	case owner.Instance == r.cfg.Instance(): // the brokers know an assignment before the worker does, and keep it over a restart
		if !opens {
			why = fmt.Errorf("%w: this instance has not started the task yet", query.ErrNotReady)
		}
	case owner.Address == "" && !r.isCurrent(group):
		why = fmt.Errorf("%w: the group is rebalancing, and instance %s had the task before", query.ErrNotReady, owner.Instance)
	default:
		if a, err = r.askMember(ctx, owner, partition, q); err == nil || !passes(err) && !errors.Is(err, errSilent) {
			return a, err
		}
		why = err
	}
	if q.Stale <= 0 {
		return query.Answer{}, why
	}
	for _, m := range group.copies[t] {
		if m == owner || m.Address == "" {
			continue
		}
		if a, err = r.askMember(ctx, m, partition, q); err == nil {
			return a, nil
		}
	}
	return query.Answer{}, why // of the owner: it says more
}

// isCurrent reports whether a group is stable and includes this instance. Otherwise it may list owners that are gone.
func (r *Router) isCurrent(g *Group) bool {
	isSelf := func(m Member) bool { return m.Instance == r.cfg.Instance() }
	return !g.rebalancing && g.generation == r.cfg.Generation() && slices.ContainsFunc(g.members, isSelf)
}

func (r *Router) askMember(ctx context.Context, m Member, partition int32, q query.Request) (query.Answer, error) {
	if m.Address == "" {
		return query.Answer{}, fmt.Errorf("instance %s has it, and %w", m.Instance, errSilent)
	}
	a, err := r.peers.ask(ctx, m, partition, q)
	switch {
	case err == nil:
		return a, nil
	case errors.Is(err, errStranger) && IsLocal(m.Address):
		err = fmt.Errorf("%w; if that instance is on another machine, set Config.QueriesAddress there (-queries-address, "+
			"WEIR_QUERIES_ADDRESS)", err)
	}
	return a, fmt.Errorf("instance %s at %s: %w", m.Instance, m.Address, err)
}
