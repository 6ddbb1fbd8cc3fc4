// Package worker runs stream tasks. A worker corresponds to a Kafka Streams thread: one goroutine with one Kafka client
// that polls, processes and commits, and allows rebalances between transactions.
package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/txn"
	"github.com/weirstream/weir/internal/metrics"
	"github.com/weirstream/weir/internal/storage/restore"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/state"
)

// Config configures a Worker. The objects that it points to are shared by all workers of the instance.
type Config struct {
	Plan     *graph.Plan
	Layout   *topics.Layout
	Watch    *topics.Watch
	DB       *state.DB // nil if the topology has no state
	Catalog  *client.Catalog
	Admin    *kadm.Client
	Asker    *kgo.Client // underlies Admin; unlike the worker's client, it can fetch stable offsets
	Restorer *restore.Restorer
	Opening  chan struct{} // semaphore that limits concurrent task opens in the instance
	Globals  map[int]flow.Global
	Copies   Copies // nil if the instance hosts no standby replicas
	// Databases is nil if the topology has no database sinks.
	Databases Databases
	Client    client.Config // the worker adds the context, balancer and callbacks
	Balance   assignor.Config

	CommitInterval time.Duration
	CheckpointAge  time.Duration
	CacheBytes     int64 // total store cache budget of the worker's tasks
	PurgeEvery     time.Duration
	SilentAfter    time.Duration
	CarryOnFor     time.Duration
	Bounded        func(topic string, partition int32) int64
	Stay           func(context.Context) bool // reports whether to stay in the group at shutdown
	Hook           checkpoint.Hook
	Log            *slog.Logger
	Told           *Told
	Heir           *txn.Heir // nil without transactions
	Metrics        *metrics.Worker
	Trace          *flow.Tracer // nil disables tracing
}

// A Worker owns tasks. Run is its goroutine; State may be asked from others.
type Worker struct {
	cfg      Config
	client   *client.Client
	balancer *assignor.Balancer
	lasting  context.Context // outlives that of Run by stopTimeout

	tasks    map[task.ID]*assignedTask
	running  []*task.Task // of tasks, those that are open
	readers  map[input]*task.Task
	seq      uint64 // of the ownership that tasks reflect
	controls *task.Controls

	interval int64         // number of the one under way
	began    time.Time     // when it did its first work; zero if it did none
	idle     time.Time     // since when the group may take tasks away, and nothing is done for any; zero while the worker works
	ended    time.Time     // when the last commit was over
	took     time.Duration // what that took
	pace     pace
	joins    client.Joins
	marks    []commitMark
	purged   purger
	silence  diagnostics

	opened            chan openResult
	opening           sync.WaitGroup // of what sends to opened
	endOffsets        chan endOffsetReply
	rebalancePending  atomic.Bool  // a rebalance waits
	rebalancesAllowed atomic.Int64 // counts how often none had to
	waking            waker
	fences            int // sessions in a row that ended by fencing

	troubles        map[task.ID]*flow.Trouble // of tasks whose serdes fail for now: see notNow
	failed          map[task.ID]bool          // once one has: those that others go on without, for a moment
	caughtUp        func()                    // ends that moment
	left            atomic.Bool
	stayed          atomic.Bool
	rejoinRequested atomic.Bool  // others ask for a rebalance
	viewsRequested  atomic.Bool  // others ask for state that cannot be seen yet
	awaits          atomic.Value // string: see EndsAfter
	member          atomic.Pointer[member]

	state atomic.Pointer[State]
	given atomic.Pointer[map[task.ID]assignor.Grant] // for others to read; see Given
}

// input identifies a topic partition that a task consumes.
type input struct {
	topic     string
	partition int32
}

// State is a snapshot of a worker's assignment and progress.
type State struct {
	Assigned   bool  // the worker has applied a group assignment
	Generation int32 // group generation of the latest assignment
	Tasks      int   // assigned tasks
	Running    int   // tasks that are open and processing
	First      bool  // task 0_0 is assigned to this worker
	Done       int   // tasks that have finished a bounded run and committed
	Waits      string
	Stuck      bool // the awaited operation has failed and is being retried
}

// commitMark records the time of a commit, for scheduling write-behind.
type commitMark struct {
	number int64
	at     time.Time
}

// assignedTask is a task that is assigned to the worker, either opening or running.
type assignedTask struct {
	grant  assignor.Grant
	task   *task.Task      // nil while it is being opened
	ctx    context.Context // canceled when the task is dropped
	cancel context.CancelFunc
	done   bool // the task has finished a bounded run and committed

	step      int // records per step
	closeStep int // window results per step

	since        time.Time // start of the latest attempt to open the task
	failingSince time.Time // time of the first failed attempt; zero if none failed
	lastErr      error     // error of the latest failed attempt
	loggedAt     time.Time // when a failure was last logged
}

// New creates a worker. Call Run to start it.
func New(cfg Config) *Worker {
	w := &Worker{cfg: cfg, opened: make(chan openResult, 16), endOffsets: make(chan endOffsetReply, 256), pace: pace{maxDirtyRows: initialDirtyRows},
		troubles: map[task.ID]*flow.Trouble{}}
	w.state.Store(&State{Waits: "the group"})
	return w
}

// Left reports whether the worker committed all work and left the consumer group at shutdown.
func (w *Worker) Left() bool { return w.left.Load() }

// Stayed reports whether the worker committed all work and kept its static group membership at shutdown. Its tasks then
// stay assigned to it until the session times out.
func (w *Worker) Stayed() bool { return w.stayed.Load() }

// State returns the latest snapshot of the worker's assignment and progress.
func (w *Worker) State() State { return *w.state.Load() }

// Assignment returns the tasks assigned to the worker, including those that are still opening. It returns nil before
// the first assignment and after eviction from the group.
func (w *Worker) Given() map[task.ID]assignor.Grant {
	if assignment := w.given.Load(); assignment != nil {
		return *assignment
	}
	return nil
}

// rebuildError wraps an error that makes the Kafka client unusable. Run recovers by starting a session with a new
// client.
type rebuildError struct{ err error }

func (e *rebuildError) Error() string { return e.err.Error() }
func (e *rebuildError) Unwrap() error { return e.err }

// Run processes records until ctx is done, then commits and shuts down. It replaces the Kafka client after recoverable
// failures and returns fatal errors.
func (w *Worker) Run(ctx context.Context) error {
	defer w.awaits.Store("")
	backoff := 100 * time.Millisecond
	for {
		began := time.Now()
		err := w.runSession(ctx)
		var rebuild *rebuildError
		if !errors.As(err, &rebuild) {
			return err
		}
		if w.fences >= maxFences {
			return fmt.Errorf("worker %s was fenced %d times in a row: another process uses the same instance id, %q; "+
				"ids must be unique: %w", w.cfg.Client.Instance, w.fences, w.cfg.Balance.Instance, err)
		}
		w.cfg.Log.Warn("restarting the worker with a new Kafka client", "worker", w.cfg.Client.Instance, "because", err)
		w.cfg.Metrics.Rebuilds.Inc()
		if time.Since(began) > time.Minute {
			backoff = 100 * time.Millisecond
		}
		if sleep.For(ctx, backoff/2+rand.N(backoff/2)) != nil {
			return nil
		}
		backoff = min(2*backoff, 5*time.Second)
	}
}

// maxFences is the number of consecutive fencing errors after which a worker concludes that another process uses its
// ID.
const maxFences = 8

// runSession creates a Kafka client and runs the worker loop until shutdown or an error.
func (w *Worker) runSession(ctx context.Context) error {
	balancer, err := assignor.New(w.cfg.Balance)
	if err != nil {
		return err
	}
	// The session outlives ctx so that shutdown can commit, but only by stopTimeout, because the brokers may be down.
	sessionCtx, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopTimeout, end) })()
	cfg := w.cfg.Client
	cfg.Context, cfg.Balancer = sessionCtx, balancer
	cfg.Assigned = func(map[string][]int32) { w.wake() }
	var cl *client.Client
	cfg.Blocked = func() { w.onRebalanceBlocked(cl) }
	cfg.Last = append(slices.Clone(cfg.Last), kgo.WithHooks(&w.joins))
	cl, err = client.New(cfg)
	if err != nil {
		return fmt.Errorf("cannot create a Kafka client: %w", err)
	}
	w.client, w.balancer, w.seq, w.lasting = cl, balancer, 0, sessionCtx
	w.member.Store(&member{cl, balancer})
	w.tasks, w.running, w.readers = map[task.ID]*assignedTask{}, nil, map[input]*task.Task{}
	w.resetInterval()
	w.controls = w.newControls()
	w.rebalancePending.Store(false)
	w.awaits.Store(forFunctions)
	if err = w.initProducer(ctx); err == nil {
		err = w.drainAfterFailure(ctx, w.loop(ctx))
	}
	var crash *checkpoint.CrashError
	if errors.As(err, &crash) {
		w.closeAll()
		cl.Close()
		return err
	}
	return w.endSession(ctx, err)
}

// initProducer initializes the producer, which fences earlier producers with the same transactional ID.
func (w *Worker) initProducer(ctx context.Context) error {
	err := w.client.Init(ctx)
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

func (w *Worker) newControls() *task.Controls {
	return task.NewControls(w.cfg.Plan, w.upstreamTasks, task.ControlEvery)
}

// upstreamTasks returns the number of tasks that write to a repartition topic.
func (w *Worker) upstreamTasks(topic string) int32 {
	for _, s := range w.cfg.Plan.Subs {
		for _, n := range s.Repartitions {
			if w.cfg.Plan.RepartitionTopic(n) == topic {
				return w.cfg.Layout.Tasks[s.ID]
			}
		}
	}
	return 0
}

// endSession commits if err is nil, closes the tasks, leaves the group if appropriate, and closes the client. A failed
// final commit loses no data, because the next owner of the tasks reprocesses the input.
func (w *Worker) endSession(runCtx context.Context, err error) error {
	cl := w.client
	ctx, cancel := w.lasting, func() {}
	if runCtx.Err() == nil { // stopping because of an error, so stopTimeout does not apply
		ctx, cancel = context.WithTimeout(ctx, cleanupTimeout)
	}
	defer cancel()
	if err == nil {
		if err = w.commit(ctx); err == nil {
			w.awaits.Store(forDisk)
			err = w.writeAll()
		}
	}
	w.awaits.Store(forTasks)
	w.closeAll()
	w.awaits.Store(forGroup)
	committed := err == nil
	aborted := false // the uncommitted work was aborted cleanly
	var crash *checkpoint.CrashError
	if err != nil && !errors.As(err, &crash) {
		ctx, end := finalStepContext(ctx)
		aborted = cl.Abort(ctx) == nil && (errors.Is(err, context.Canceled) || flow.Passes(err)) // if Abort fails, the transaction times out
		end()
	}
	var failed *checkpoint.NotCommittedError
	if runCtx.Err() != nil && (errors.As(err, &failed) || errors.Is(err, context.Canceled)) {
		w.cfg.Log.Warn("the final commit failed during shutdown; uncommitted input will be reprocessed", "worker", w.cfg.Client.Instance, "error", err)
		err = permanent(err)
	}
	if runCtx.Err() != nil && err == nil && (committed || aborted) && w.keepsMembership(ctx) {
		w.stayed.Store(committed)
		cl.Close()
		return nil
	}
	var rebuild *rebuildError
	if !errors.As(err, &rebuild) && !errors.Is(err, kerr.FencedInstanceID) { // a fenced worker would evict its successor
		ctx, end := finalStepContext(ctx)
		defer end()
		if lerr := cl.Leave(ctx, &w.joins); lerr != nil {
			w.cfg.Log.Warn("could not leave the group; its session will time out", "worker", w.cfg.Client.Instance, "error", lerr)
		} else {
			w.left.Store(committed)
		}
	}
	cl.Close()
	return err
}

// keepsMembership reports whether the worker remains a static member of the group after it stops.
func (w *Worker) keepsMembership(ctx context.Context) bool {
	ctx, end := finalStepContext(ctx)
	defer end()
	return w.hasStableAssignment() && w.cfg.Stay(ctx) && w.client.Retire(ctx) && w.hasStableAssignment()
}

// hasStableAssignment reports whether the worker has tasks and no rebalance depends on it. Otherwise a stopped worker
// that stays in the group would block the other members, particularly if a pending join makes it the group leader.
func (w *Worker) hasStableAssignment() bool {
	owned := w.balancer.Owned()
	return owned.Err == nil && owned.Generation >= 0 && len(owned.Tasks) > 0 && len(owned.Releasing) == 0 && !owned.Rejoin && !w.rebalancePending.Load()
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

// Rejoin makes the worker rejoin the consumer group with up-to-date member metadata, which triggers a rebalance.
func (w *Worker) Rejoin() {
	w.rejoinRequested.Store(true)
	w.wake()
}

// loop polls, processes and commits until ctx is done.
func (w *Worker) loop(ctx context.Context) error {
	for ctx.Err() == nil {
		if w.rejoinRequested.Swap(false) {
			w.client.Kgo().ForceRebalance()
		}
		if w.isClean() {
			w.openViews()
			if err := w.reconcile(ctx); err != nil {
				return err
			}
			w.allowRebalance()
		}
		if err := w.receive(ctx); err != nil {
			return w.commitBeforeExit(err)
		}
		if err := w.client.Usable(); err != nil {
			return &rebuildError{err}
		}
		if err := w.poll(ctx); err != nil {
			return err
		}
		if w.isClean() {
			// Close the tasks revoked so far before processing anything. Later revocations wait for the next commit.
			w.client.BlockRebalance()
			if err := w.reconcile(ctx); err != nil {
				return err
			}
		}
		w.idle = time.Time{}
		if err := w.work(ctx); err != nil {
			return err
		}
		if w.commitDue() {
			if err := w.commitOrAbort(ctx); err != nil {
				return err
			}
		}
		w.publishState()
		w.checkDrained()
		w.check()
	}
	return nil
}

// allowRebalance lets a pending rebalance proceed. There must be no uncommitted work.
func (w *Worker) allowRebalance() {
	w.rebalancePending.Store(false)
	w.rebalancesAllowed.Add(1)
	w.idle = time.Now()
	w.client.AllowRebalance()
}

// onRebalanceBlocked requests an early commit. The client calls it from another goroutine when a rebalance is waiting.
// If a slow user function delays the commit for too long, the rebalance proceeds anyway, so that the group neither
// stalls nor evicts the worker. The uncommitted work of a task that moves is then redone by its new owner.
func (w *Worker) onRebalanceBlocked(cl *client.Client) {
	w.rebalancePending.Store(true)
	w.wake()
	before := w.rebalancesAllowed.Load()
	time.AfterFunc(min(w.cfg.Client.SessionTimeout, maxRebalanceDelay), func() {
		if w.rebalancesAllowed.Load() == before {
			cl.AllowRebalance()
		}
	})
}

// maxRebalanceDelay is how long a rebalance may wait for a commit. It is well below the group's rebalance timeout.
const maxRebalanceDelay = 10 * time.Second

// waker interrupts a blocking poll. It is safe for concurrent use.
type waker struct {
	mu     sync.Mutex
	cancel context.CancelFunc
	woken  bool
}

// wake interrupts the current or the next poll.
func (w *Worker) wake() {
	w.waking.mu.Lock()
	defer w.waking.mu.Unlock()
	w.waking.woken = true
	if w.waking.cancel != nil {
		w.waking.cancel()
	}
}

// withTimeout returns a context that is canceled after d or by wake.
func (w *Worker) withTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, d)
	w.waking.mu.Lock()
	defer w.waking.mu.Unlock()
	if w.waking.woken {
		cancel()
	}
	w.waking.woken, w.waking.cancel = false, cancel
	return ctx, cancel
}
