// Package worker runs tasks: one goroutine, with one Kafka client, polls,
// processes, commits, and lets the group rebalance in between.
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

// A Config is what a worker is made of. What it points to is shared with the
// other workers of the instance.
type Config struct {
	Plan     *graph.Plan
	Layout   *topics.Layout
	Watch    *topics.Watch
	DB       *state.DB // nil if the topology has no state
	Catalog  *client.Catalog
	Admin    *kadm.Client
	Asker    *kgo.Client // the same: the worker's own does not wait for committed offsets
	Restorer *restore.Restorer
	Opening  chan struct{} // how many tasks of the instance may be opened at a time
	Globals  map[int]flow.Global
	Copies   Copies // nil if the instance keeps none
	// Databases follow what tasks write for them; nil if there are none.
	Databases Databases
	Client    client.Config // without what the worker sets itself
	Balance   assignor.Config

	CommitInterval time.Duration
	CheckpointAge  time.Duration
	CacheBytes     int64 // for the caches of the worker's tasks
	PurgeEvery     time.Duration
	SilentAfter    time.Duration
	CarryOnFor     time.Duration
	Bounded        func(topic string, partition int32) int64
	Stay           func(context.Context) bool // whether a stop leaves the worker in the group, since it comes back
	Hook           checkpoint.Hook
	Log            *slog.Logger
	Told           *Told
	Heir           *txn.Heir // nil without transactions
	Metrics        *metrics.Worker
	Trace          *flow.Tracer // nil makes no spans
}

// A Worker owns tasks. Run is its goroutine; State may be asked from others.
type Worker struct {
	cfg      Config
	client   *client.Client
	balancer *assignor.Balancer
	lasting  context.Context // outlives that of Run by stopTimeout

	tasks    map[task.ID]*held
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
	silence  silence

	opened  chan opened
	opening sync.WaitGroup // of what sends to opened
	answers chan answer
	hurry   atomic.Bool  // a rebalance waits
	allowed atomic.Int64 // counts how often none had to
	waking  waker
	fences  int // sessions in a row that ended by fencing

	troubles map[task.ID]*flow.Trouble // of tasks whose serdes fail for now: see notNow
	failed   map[task.ID]bool          // once one has: those that others go on without, for a moment
	caughtUp func()                    // ends that moment
	left     atomic.Bool
	stayed   atomic.Bool
	rejoins  atomic.Bool  // others ask for a rebalance
	asked    atomic.Bool  // others ask for state that cannot be seen yet
	awaits   atomic.Value // string: see EndsAfter
	member   atomic.Pointer[member]

	state atomic.Pointer[State]
	given atomic.Pointer[map[task.ID]assignor.Grant] // for others to read; see Given
}

// An input is a partition that a running task reads.
type input struct {
	topic     string
	partition int32
}

// A State is what a worker is doing.
type State struct {
	Assigned   bool  // the group has answered
	Generation int32 // of the group, when it last did
	Tasks      int   // assigned
	Running    int   // open and processing
	First      bool  // the app's first task is among them, which no other worker has
	Done       int   // of a bounded run: those that have come to their end, committed
	Waits      string
	Stuck      bool // what it waits for has failed, and is tried again
}

// A commitMark remembers when a commit was.
type commitMark struct {
	number int64
	at     time.Time
}

// held is a task that the group has given to the worker.
type held struct {
	grant  assignor.Grant
	task   *task.Task      // nil while it is being opened
	life   context.Context // ends when the task must
	cancel context.CancelFunc
	done   bool // in a bounded run: it has come to its end, and that is committed

	step      int // records that it processes before the worker looks at the clock
	closeStep int // results that a closing emits before that

	since   time.Time // when it was begun to open it, the last time
	failing time.Time // since when it cannot be opened; zero if nothing failed
	why     error     // of the last time
	told    time.Time // when that was last said
}

// New returns a worker that Run will start.
func New(cfg Config) *Worker {
	w := &Worker{cfg: cfg, opened: make(chan opened, 16), answers: make(chan answer, 256), pace: pace{rows: firstRows},
		troubles: map[task.ID]*flow.Trouble{}}
	w.state.Store(&State{Waits: "the group"})
	return w
}

// Left reports whether Run ended as it should: all was committed, and the group
// knows that the worker has gone.
func (w *Worker) Left() bool { return w.left.Load() }

// Stayed reports whether Run ended with all committed, and the group keeps the worker's tasks for it as long as its
// session lasts.
func (w *Worker) Stayed() bool { return w.stayed.Load() }

// State returns what the worker is doing.
func (w *Worker) State() State { return *w.state.Load() }

// Given returns the tasks that the group has given to the worker, whether they run
// yet or not; nil while the group has not answered, or has thrown the worker out.
func (w *Worker) Given() map[task.ID]assignor.Grant {
	if given := w.given.Load(); given != nil {
		return *given
	}
	return nil
}

// errRebuild wraps what made a client useless, which another will mend.
type errRebuild struct{ err error }

func (e *errRebuild) Error() string { return e.err.Error() }
func (e *errRebuild) Unwrap() error { return e.err }

// Run works until ctx ends, then commits and leaves the group. It returns what
// stopped it otherwise.
func (w *Worker) Run(ctx context.Context) error {
	defer w.awaits.Store("")
	backoff := 100 * time.Millisecond
	for {
		began := time.Now()
		err := w.session(ctx)
		var rebuild *errRebuild
		if !errors.As(err, &rebuild) {
			return err
		}
		if w.fences >= maxFences {
			return fmt.Errorf("worker %s was fenced %d times in a row: another process uses the same instance id, %q; "+
				"ids must be unique: %w", w.cfg.Client.Instance, w.fences, w.cfg.Balance.Instance, err)
		}
		w.cfg.Log.Warn("starting again with a new client", "worker", w.cfg.Client.Instance, "because", err)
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

// maxFences is how many sessions in a row may end by fencing before a worker
// concludes that another process has its id.
const maxFences = 8

// session works with one client.
func (w *Worker) session(ctx context.Context) error {
	balancer, err := assignor.New(w.cfg.Balance)
	if err != nil {
		return err
	}
	// A stop ends the interval first, but does not take for ever: brokers that
	// are down may never answer.
	lasting, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopTimeout, end) })()
	cfg := w.cfg.Client
	cfg.Context, cfg.Balancer = lasting, balancer
	cfg.Assigned = func(map[string][]int32) { w.wake() }
	var cl *client.Client
	cfg.Blocked = func() { w.blocked(cl) }
	cfg.Last = append(slices.Clone(cfg.Last), kgo.WithHooks(&w.joins))
	cl, err = client.New(cfg)
	if err != nil {
		return fmt.Errorf("cannot make a Kafka client: %w", err)
	}
	w.client, w.balancer, w.seq, w.lasting = cl, balancer, 0, lasting
	w.member.Store(&member{cl, balancer})
	w.tasks, w.running, w.readers = map[task.ID]*held{}, nil, map[input]*task.Task{}
	w.resetInterval()
	w.controls = w.newControls()
	w.hurry.Store(false)
	w.awaits.Store(forFunctions)
	if err = w.init(ctx); err == nil {
		err = w.carryOn(ctx, w.loop(ctx))
	}
	var crash *checkpoint.CrashError
	if errors.As(err, &crash) {
		w.closeAll()
		cl.Close()
		return err
	}
	return w.leave(ctx, err)
}

// init readies the client's producer.
func (w *Worker) init(ctx context.Context) error {
	err := w.client.Init(ctx)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return nil // stopping
	case permanent(err) != nil:
		return fmt.Errorf("worker %s cannot have transactions: %w", w.cfg.Client.Instance, err)
	}
	return &errRebuild{fmt.Errorf("the producer cannot be initialised: %w", err)}
}

func (w *Worker) newControls() *task.Controls {
	return task.NewControls(w.cfg.Plan, w.upstream, task.ControlEvery)
}

// upstream is the number of tasks that write a repartition topic.
func (w *Worker) upstream(topic string) int32 {
	for _, s := range w.cfg.Plan.Subs {
		for _, n := range s.Repartitions {
			if w.cfg.Plan.RepartitionTopic(n) == topic {
				return w.cfg.Layout.Tasks[s.ID]
			}
		}
	}
	return 0
}

// leave ends a session: cleanly, if nothing went wrong. A stop whose last
// interval could not be committed loses nothing: whoever gets the tasks next
// does it again.
func (w *Worker) leave(running context.Context, err error) error {
	cl := w.client
	ctx, cancel := w.lasting, func() {}
	if running.Err() == nil { // it stops by itself
		ctx, cancel = context.WithTimeout(ctx, tidyTimeout)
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
	dropped := false // what was not committed is taken back, and done again
	var crash *checkpoint.CrashError
	if err != nil && !errors.As(err, &crash) {
		ctx, end := parting(ctx)
		dropped = cl.Abort(ctx) == nil && (errors.Is(err, context.Canceled) || flow.Passes(err)) // else the transaction times out
		end()
	}
	var failed *checkpoint.NotCommittedError
	if running.Err() != nil && (errors.As(err, &failed) || errors.Is(err, context.Canceled)) {
		w.cfg.Log.Warn("stopping, but the last interval was not committed", "worker", w.cfg.Client.Instance, "error", err)
		err = permanent(err)
	}
	if running.Err() != nil && err == nil && (committed || dropped) && w.stays(ctx) {
		w.stayed.Store(committed)
		cl.Close()
		return nil
	}
	var rebuild *errRebuild
	if !errors.As(err, &rebuild) && !errors.Is(err, kerr.FencedInstanceID) { // else it would throw another out
		ctx, end := parting(ctx)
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

// stays reports whether the worker remains a member of its group while it is away.
func (w *Worker) stays(ctx context.Context) bool {
	ctx, end := parting(ctx)
	defer end()
	return w.settled() && w.cfg.Stay(ctx) && w.client.Retire(ctx) && w.settled() // after its last join too
}

// settled reports whether the group has given the worker its tasks and waits for nothing from it: else the others would
// wait for a worker that stays without answering. Nor may one stay whose join is under way: it could be answered as the group's
// leader, for whose plan all others wait.
func (w *Worker) settled() bool {
	owned := w.balancer.Owned()
	return owned.Err == nil && owned.Generation >= 0 && len(owned.Tasks) > 0 && len(owned.Releasing) == 0 && !owned.Rejoin && !w.hurry.Load()
}

const (
	stopTimeout = 15 * time.Second // bounds what a stop waits for; supervisors often kill after 30 s
	tidyTimeout = 10 * time.Second // bounds what is waited for after an error, to end what others would wait for
	partingTime = 2 * time.Second  // is left for each last step, whatever the others took
)

// parting bounds a last step of a session. If no time is left, it has a little all the same: others would wait for a transaction that is
// open, and for a member that is gone, until those have timed out.
func parting(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Err() == nil {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(context.WithoutCancel(ctx), partingTime)
}

// Rejoin has the worker join its group again soon, with what it then has to say.
func (w *Worker) Rejoin() {
	w.rejoins.Store(true)
	w.wake()
}

// loop polls, works and commits until ctx ends.
func (w *Worker) loop(ctx context.Context) error {
	for ctx.Err() == nil {
		if w.rejoins.Swap(false) {
			w.client.Kgo().ForceRebalance()
		}
		if w.clean() {
			w.show()
			if err := w.reconcile(ctx); err != nil {
				return err
			}
			w.allow()
		}
		if err := w.receive(ctx); err != nil {
			return w.before(err)
		}
		if err := w.client.Usable(); err != nil {
			return &errRebuild{err}
		}
		if err := w.poll(ctx); err != nil {
			return err
		}
		if w.clean() {
			// What the group has taken away by now is another's soon, and nothing more is done for it. What it takes away
			// from now on stays until the next commit.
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
			if err := w.commitOrReset(ctx); err != nil {
				return err
			}
		}
		w.report()
		w.rest()
		w.tellOfSilence()
	}
	return nil
}

// allow lets a rebalance that waits go on. No interval may be under way.
func (w *Worker) allow() {
	w.hurry.Store(false)
	w.allowed.Add(1)
	w.idle = time.Now()
	w.client.AllowRebalance()
}

// blocked is called when a rebalance waits for the interval to end. If that takes
// too long, because a user's function does, it is let in all the same: the group
// would give up on the worker, and all others wait for it. What it does is then
// lost if the task moves, and done by another.
func (w *Worker) blocked(cl *client.Client) {
	w.hurry.Store(true)
	w.wake()
	before := w.allowed.Load()
	time.AfterFunc(min(w.cfg.Client.SessionTimeout, maxBlocked), func() {
		if w.allowed.Load() == before {
			cl.AllowRebalance()
		}
	})
}

// maxBlocked is how long a rebalance may wait for the end of an interval. It is
// well below the time that the group gives its members to join.
const maxBlocked = 10 * time.Second

// waker ends a poll early.
type waker struct {
	mu     sync.Mutex
	cancel context.CancelFunc
	woken  bool
}

// wake makes the worker look around now.
func (w *Worker) wake() {
	w.waking.mu.Lock()
	defer w.waking.mu.Unlock()
	w.waking.woken = true
	if w.waking.cancel != nil {
		w.waking.cancel()
	}
}

// waking returns a context that ends after d, or when the worker is woken.
func (w *Worker) sleepable(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, d)
	w.waking.mu.Lock()
	defer w.waking.mu.Unlock()
	if w.waking.woken {
		cancel()
	}
	w.waking.woken, w.waking.cancel = false, cancel
	return ctx, cancel
}
