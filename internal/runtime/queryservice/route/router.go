package route

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/sys/errclass"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// Config configures a Router.
type Config struct {
	App    string
	Stores query.Stores
	Local  query.Holder  // serves the partitions that this instance hosts
	Budget *query.Budget // may be nil
	// Instance returns the ID of this instance. It is called only after Stores has returned a store.
	Instance func() string
	// Group fetches the app's consumer group from the brokers; see GroupOf.
	Group func(context.Context) (*Group, error)
	// Generation returns the latest group generation known to this instance.
	Generation func() int32
	// Observe is called with the outcome and duration of each query.
	Observe func(result Outcome, took time.Duration)
	// Timeout bounds a query whose context has no deadline. The default is 5 s.
	Timeout time.Duration
	// Secure adds TLS and credentials to the transport for requests to other instances. It may be nil.
	Secure func(*http.Transport) http.RoundTripper
}

// Router routes queries to the instances that host their partitions. It is safe for concurrent use.
type Router struct {
	cfg    Config
	groups groupCache
	peers  *peerClient
}

var _ query.Router = (*Router)(nil)

// New creates a Router. It makes no network requests until the first query.
func New(cfg Config) *Router {
	if cfg.Timeout == 0 {
		cfg.Timeout = 5 * time.Second
	}
	return &Router{
		cfg:    cfg,
		groups: groupCache{describe: cfg.Group, generation: cfg.Generation, minInterval: minRefreshInterval},
		peers:  newPeerClient(cfg.App, cfg.Secure),
	}
}

// Close closes the idle connections to other instances.
func (r *Router) Close() { r.peers.close() }

// Budget returns Config.Budget; see query.BudgetOf.
func (r *Router) Budget() *query.Budget { return r.cfg.Budget }

// Query implements query.Router. It skips empty pages. It retries an unavailable partition until the deadline of ctx,
// or for Config.Timeout if there is none, and then returns an *UnavailableError.
func (r *Router) Query(ctx context.Context, q query.Request) (a query.Result, err error) {
	began := time.Now()
	if _, has := ctx.Deadline(); !has {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.cfg.Timeout)
		defer cancel()
	}
	defer func() { r.cfg.Observe(outcomeOf(err), time.Since(began)) }()
	ctx, end := r.cfg.Budget.Begin(ctx)
	defer end()
	s, err := r.store(ctx, q.Store)
	if err != nil {
		return query.Result{}, err
	}
	for {
		a, err = query.DispatchParallel(ctx, s, q, func(ctx context.Context, partition int32, q query.Request) (query.Result, error) {
			return r.queryPartition(ctx, s, partition, q)
		}, searchParallelism)
		if errors.Is(err, ErrBusy) {
			err = errclass.Mark(err, query.ErrNotReady)
		}
		if err != nil || len(a.Rows) > 0 || len(a.Next) == 0 {
			return a, err
		}
		q.Page = a.Next
	}
}

// searchParallelism is how many partitions are searched for a key at a time. The first query to a partition waits for its next commit.
const searchParallelism = 16

// Backoff between attempts to query an unavailable partition.
const (
	minBackoff = 10 * time.Millisecond
	maxBackoff = 250 * time.Millisecond
)

// store returns the metadata of a store, waiting while this instance starts.
func (r *Router) store(ctx context.Context, name string) (query.Store, error) {
	backoff := sleep.Backoff{Min: minBackoff, Max: maxBackoff}
	for {
		s, err := r.cfg.Stores.Store(name)
		if !errors.Is(err, query.ErrNotReady) || backoff.Wait(ctx) != nil {
			return s, err
		}
	}
}

// queryPartition queries one partition and retries transient errors until ctx is done.
func (r *Router) queryPartition(ctx context.Context, s query.Store, partition int32, q query.Request) (query.Result, error) {
	var since time.Time // the first attempt accepts any cached assignment
	var cause error
	began := time.Now()
	backoff := sleep.Backoff{Min: minBackoff, Max: maxBackoff}
	for {
		round := time.Now()
		a, err := r.try(ctx, since, s, partition, q)
		if err == nil || !isRetryable(err) {
			return a, err
		}
		if cutShort := ctx.Err() != nil && !errors.Is(err, query.ErrNotReady); cause == nil || !cutShort {
			cause = err
		}
		if backoff.Wait(ctx) != nil {
			if errors.Is(ctx.Err(), context.Canceled) {
				return query.Result{}, ctx.Err()
			}
			return query.Result{}, &UnavailableError{Store: s.Name, Partition: partition, Waited: time.Since(began), Cause: cause}
		}
		since = round
	}
}

// isRetryable reports whether err was caused by a partition that is being reassigned or by an unreachable instance.
func isRetryable(err error) bool {
	for _, target := range []error{
		query.ErrNotLocal, query.ErrNotReady, errUnreachable, errWrongPeer, errNoOwner, errNoGroup, context.DeadlineExceeded,
	} {
		if errors.Is(err, target) {
			return true
		}
	}
	return false
}

// try queries the local instance, the task's owner and, for stale reads, the standby replicas, each at most once. It
// uses an assignment that was fetched after since.
func (r *Router) try(ctx context.Context, since time.Time, s query.Store, partition int32, q query.Request) (query.Result, error) {
	a, err := r.cfg.Local.QueryPartition(ctx, partition, q)
	opening := errors.Is(err, query.ErrNotReady)
	if s.Global || !errors.Is(err, query.ErrNotLocal) && !(opening && q.Stale > 0) {
		return a, err
	}
	group, gerr := r.groups.fetchedAfter(ctx, since)
	if gerr != nil {
		return query.Result{}, fmt.Errorf("%w: %w", errNoGroup, gerr)
	}
	now, serr := r.cfg.Stores.Store(s.Name) // a query can outlast a deployment
	if serr != nil {
		return query.Result{}, serr
	} else if now.Partitions != s.Partitions {
		return query.Result{}, fmt.Errorf("%w: its partition count has changed during the query", query.ErrNotReady)
	}
	t := assignor.Task{Sub: int32(now.Sub), Partition: partition}
	owner, isOwned := group.owners[t]
	cause := err
	if !isOwned && !opening {
		cause = errNoOwner
	}
	switch {
	case !isOwned:
	case owner.Instance == r.cfg.Instance(): // the brokers know an assignment before the worker does, and keep it over a restart
		if !opening {
			cause = fmt.Errorf("%w: this instance has not yet started the task that hosts the store", query.ErrNotReady)
		}
	case owner.Address == "" && !r.isCurrent(group):
		cause = fmt.Errorf("%w: the consumer group is rebalancing; the task's previous owner was instance %s", query.ErrNotReady, owner.Instance)
	default:
		if a, err = r.queryMember(ctx, owner, partition, q); err == nil || !isRetryable(err) && !errors.Is(err, errNoEndpoint) {
			return a, err
		}
		cause = err
	}
	if q.Stale <= 0 {
		return query.Result{}, cause
	}
	for _, m := range group.standbys[t] {
		if m == owner || m.Address == "" {
			continue
		}
		if a, err = r.queryMember(ctx, m, partition, q); err == nil {
			return a, nil
		}
	}
	return query.Result{}, cause // the owner's error is more informative than a standby's
}

// isCurrent reports whether a group is stable and includes this instance. Otherwise it may list owners that are gone.
func (r *Router) isCurrent(g *Group) bool {
	isSelf := func(m Member) bool { return m.Instance == r.cfg.Instance() }
	return !g.rebalancing && g.generation == r.cfg.Generation() && slices.ContainsFunc(g.members, isSelf)
}

func (r *Router) queryMember(ctx context.Context, m Member, partition int32, q query.Request) (query.Result, error) {
	if m.Address == "" {
		return query.Result{}, fmt.Errorf("instance %s hosts the partition but %w", m.Instance, errNoEndpoint)
	}
	a, err := r.peers.query(ctx, m, partition, q)
	switch {
	case err == nil:
		return a, nil
	case errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, errUnreachable):
		err = fmt.Errorf("no response before the query's deadline: %w", err)
	case errors.Is(err, errWrongPeer) && IsLocal(m.Address):
		err = fmt.Errorf("%w; if instance %s is on another machine, set its Config.QueriesAddress (-queries-address, "+
			"WEIR_QUERIES_ADDRESS) to an address that other instances can reach", err, m.Instance)
	}
	return a, fmt.Errorf("instance %s at %s: %w", m.Instance, m.Address, err)
}
