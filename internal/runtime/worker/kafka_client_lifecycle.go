package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
)

// session holds the objects that live as long as one Kafka client. It is immutable; a new client gets a new session.
type session struct {
	client   *client.Client
	balancer *assignor.Balancer
	ctx      context.Context // outlives the context of Run by stopTimeout
}

// setSession switches the worker and all of its components to a new session. The previous session's tasks must be closed.
func (w *Worker) setSession(s *session) {
	w.session, w.txn.session, w.fetcher.session = s, s, s
	w.ends = newEndLister(w.cfg, s, w.waker)
	w.status.session.Store(s)
	w.tasks.reset(s)
}

// runSession creates a Kafka client and runs the worker loop until shutdown or an error.
func (w *Worker) runSession(ctx context.Context) error {
	var cl *client.Client
	balance := w.cfg.Balance
	balance.Releases = func() { w.revocations.close(cl) }
	balance.Condition = func() assignor.Condition {
		return assignor.Condition{Pause: w.observedPause(), Failure: w.cfg.Failure()}
	}
	balancer, err := assignor.New(balance)
	if err != nil {
		return err
	}
	// The session outlives ctx so that shutdown can commit, but only by stopTimeout, because the brokers may be down.
	sessionCtx, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopTimeout, end) })()
	cfg := w.cfg.Client
	cfg.Context, cfg.Balancer = sessionCtx, balancer
	cfg.Assigned = func(map[string][]int32) { w.waker.wake() }
	cfg.Blocked = func() { w.onRebalanceBlocked(cl) }
	cfg.Last = append(slices.Clone(cfg.Last), kgo.WithHooks(&w.joins))
	cl, err = client.New(cfg)
	if err != nil {
		return fmt.Errorf("cannot create a Kafka client: %w", err)
	}
	w.setSession(&session{client: cl, balancer: balancer, ctx: sessionCtx})
	w.resetInterval()
	w.rebalancePending.Store(false)
	w.status.blockedOn.Store(forFunctions)
	if err = w.initProducer(ctx); err == nil {
		err = w.drainAfterFailure(ctx, w.loop(ctx))
	}
	var crash *checkpoint.CrashError
	if errors.As(err, &crash) {
		w.tasks.closeAll()
		cl.Close()
		return err
	}
	return w.endSession(ctx, err)
}

// initProducer initializes the producer, which fences earlier producers with the same transactional ID.
func (w *Worker) initProducer(ctx context.Context) error {
	err := w.session.client.Init(ctx)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return nil // stopping
	case permanent(err) != nil:
		return fmt.Errorf("worker %s cannot initialize transactions: %w", w.cfg.Client.Instance, err)
	}
	return &rebuildError{fmt.Errorf("cannot initialize the producer: %w", err)}
}

// endSession commits if err is nil, closes the tasks, leaves the group if appropriate, and closes the client. A failed
// final commit loses no data, because the next owner of the tasks reprocesses the input.
func (w *Worker) endSession(runCtx context.Context, err error) error {
	cl := w.session.client
	ctx, cancel := w.session.ctx, func() {}
	if runCtx.Err() == nil { // stopping because of an error, so stopTimeout does not apply
		ctx, cancel = context.WithTimeout(ctx, cleanupTimeout)
	}
	defer cancel()
	if err == nil {
		if err = w.commitLast(ctx); err == nil {
			w.status.blockedOn.Store(forDisk)
			err = w.tasks.writeAll(w.txn.interval)
		}
	}
	w.status.blockedOn.Store(forTasks)
	w.tasks.closeAll()
	w.status.blockedOn.Store(forGroup)
	committed := err == nil
	aborted := false // the uncommitted work was aborted cleanly
	var crash *checkpoint.CrashError
	if err != nil && !errors.As(err, &crash) {
		ctx, end := finalStepContext(ctx)
		aborted = cl.Abort(ctx) == nil && (errors.Is(err, context.Canceled) || flow.IsTransient(err)) // if Abort fails, the transaction times out
		end()
	}
	var failed *checkpoint.NotCommittedError
	if runCtx.Err() != nil && (errors.As(err, &failed) || errors.Is(err, context.Canceled)) {
		w.cfg.Log.Warn("the final commit failed during shutdown; uncommitted input will be reprocessed",
			"worker", w.cfg.Client.Instance, "error", err)
		err = permanent(err)
	}
	if runCtx.Err() != nil && err == nil && (committed || aborted) && w.keepsMembership(ctx) {
		w.status.stayed.Store(committed)
		cl.Close()
		return nil
	}
	var rebuild *rebuildError
	if !errors.As(err, &rebuild) && !errors.Is(err, kerr.FencedInstanceID) { // a fenced worker would evict its successor
		ctx, end := finalStepContext(ctx)
		defer end()
		if lerr := cl.Leave(ctx, &w.joins); lerr != nil {
			w.cfg.Log.Warn("could not leave the consumer group at shutdown; the broker will remove this consumer when its "+
				"session times out, and other instances take over its tasks only then",
				"worker", w.cfg.Client.Instance, "error", lerr)
		} else {
			w.status.left.Store(committed)
		}
	}
	cl.Close()
	return err
}

// keepsMembership reports whether the worker remains a static member of the group after it stops.
func (w *Worker) keepsMembership(ctx context.Context) bool {
	ctx, end := finalStepContext(ctx)
	defer end()
	// Check twice, because a rebalance may complete before the client is retired.
	return w.hasStableAssignment() && w.cfg.KeepMembership(ctx) && w.session.client.Retire(ctx) && w.hasStableAssignment()
}

// hasStableAssignment reports whether the worker has tasks and no rebalance depends on it. Otherwise a stopped worker
// that stays in the group would block the other members, particularly if a pending join makes it the group leader.
func (w *Worker) hasStableAssignment() bool {
	owned := w.session.balancer.Owned()
	return owned.Err == nil && owned.Generation >= 0 && len(owned.Tasks) > 0 &&
		len(owned.Releasing) == 0 && !owned.Rejoin && !w.rebalancePending.Load()
}

const (
	stopTimeout      = 15 * time.Second // bounds a requested shutdown; supervisors often kill after 30 s
	cleanupTimeout   = 10 * time.Second // bounds the cleanup after an error
	finalStepTimeout = 2 * time.Second  // granted to each final step after those timeouts have expired
)

// finalStepContext returns the context for aborting or leaving the group. It grants extra time if ctx has expired,
// because skipping these steps blocks other members until the transaction or the session times out.
func finalStepContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Err() == nil {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(context.WithoutCancel(ctx), finalStepTimeout)
}
