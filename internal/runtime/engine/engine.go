// Package engine runs one instance of an app: it prepares the topics and local state, runs the workers, and shuts them
// down.
package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/txn"
	"github.com/weirstream/weir/internal/metrics"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/runtime/queryservice/route"
	"github.com/weirstream/weir/internal/runtime/worker"
	"github.com/weirstream/weir/internal/sink/database"
	"github.com/weirstream/weir/internal/storage/globaltable"
	"github.com/weirstream/weir/internal/storage/restore"
	"github.com/weirstream/weir/internal/storage/standby"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/state"
)

// Config is a validated configuration with all defaults applied.
type Config struct {
	Plan               *graph.Plan
	Brokers            []string
	Client             []kgo.Opt
	Instance           string // if empty, the ID is loaded from StateDir
	StateDir           string
	ExactlyOnce        bool
	CommitInterval     time.Duration
	CheckpointAge      time.Duration
	SessionTimeout     time.Duration
	TransactionTimeout time.Duration
	StateRetention     time.Duration
	Workers            int
	MemoryLimit        int64
	FetchMaxBytes      int32
	Replication        int16
	Standbys           int
	Zone               string
	StandbyRate        int64          // bytes per second; 0 for no limit
	Queries            *route.Address // address of the query server; nil disables it
	Log                *slog.Logger
	Metrics            prometheus.Registerer
	Tracer             trace.TracerProvider
	Replaced           hooks.Replacements
}

// An Engine runs once.
type Engine struct {
	cfg          Config
	dir          *directory
	db           *state.DB
	client       *kgo.Client  // to ask with
	admin        *kadm.Client // the same
	offsetFetch  int16        // the oldest version of that request that brokers take
	topicManager *topics.Keeper
	layout       *topics.Layout
	shown        atomic.Pointer[shape] // plan and layout, for those who ask for state
	watch        *topics.Watch
	memory       budget
	metrics      *metrics.App
	globals      *globaltable.Reader // nil if there are no global tables

	described   *graph.Plan // as it was built; cfg.Plan has the topics that patterns match
	matched     *topics.Match
	matcher     *topics.Keeper
	refused     atomic.Int64 // topics that match, and cannot be read
	toldRefused sync.Map     // of those
	differing   time.Time    // since when the group reads other topics by pattern

	restoring restore.Progress
	broken    atomic.Pointer[state.Failure] // of the disk
	pulse     pulse
	mended    []time.Time           // when damaged state was thrown away
	phase     atomic.Value          // string: what is being done, before the workers run
	away      atomic.Pointer[error] // what serde a global table waits for; nil, or a nil error, if for none
	waiting   atomic.Bool           // for a first broker to answer
	logOnce   worker.Told
	orphans   *txn.Heir // nil without transactions
	leaving   atomic.Bool
	stores    atomic.Pointer[[]query.Store]   // that can be asked; nil while the app starts
	footings  sync.Map                        // footing by footingOf
	standbys  atomic.Pointer[standby.Keeper]  // nil if none are kept
	databases atomic.Pointer[database.Keeper] // nil if there are none
	answers   *answers
	mu        sync.Mutex
	workers   []*worker.Worker
}

// New creates an engine. Call Run to start it.
func New(cfg Config) *Engine {
	gogc, limit := gcSettings()
	e := &Engine{cfg: cfg, described: cfg.Plan, memory: divideMemory(cfg.MemoryLimit, gogc, limit, pebbleInHeap)}
	e.phase.Store("to be started")
	e.answers = newAnswers(e)
	return e
}

// errRunComplete stops the workers when a bounded run has processed all of its input.
var errRunComplete = errors.New("the bounded run is complete")

// Run processes records until ctx is done. If bounded is set, it returns once it has processed the records that the
// source topics contained at startup.
func (e *Engine) Run(ctx context.Context, bounded bool) (err error) {
	defer func() { e.recordExit(ctx, err) }()
	if err := e.prepare(ctx); err != nil {
		return errors.Join(outcome(ctx, bounded, err), e.close(false))
	}
	crashed := false
	defer func() { err = errors.Join(err, e.close(crashed)) }()
	stopServing, err := e.answer()
	if err != nil {
		return err
	}
	defer stopServing()
	var ends kadm.ListedOffsets
	if bounded {
		if ends, err = e.sourceEnds(ctx); err != nil {
			return outcome(ctx, bounded, err)
		}
	}
	err = e.process(ctx, bounded, func(topic string, p int32) int64 {
		o, _ := ends.Lookup(topic, p)
		return o.Offset
	})
	crashed = isCrash(err)
	err = outcome(ctx, bounded, err)
	if err == nil {
		if bounded {
			e.tryUpdateInventory(ctx) // a short run may finish before the background update does
			e.logUnprocessed(ctx, ends)
		}
		e.logStopped()
	}
	return err
}

// logStopped logs how the run ended. The workers have already logged any shutdown failures.
func (e *Engine) logStopped() {
	left, stayed := true, true
	for _, w := range e.workers {
		left, stayed = left && w.Left(), stayed && (w.Stayed() || w.Left())
	}
	text, attrs := "stopped", []any{"app", e.cfg.Plan.App, "instance", e.cfg.Instance}
	switch {
	case left:
		text = "stopped: committed, left the group"
	case stayed:
		text = "stopped: committed; tasks stay assigned to this instance until its session times out"
		attrs = append(attrs, "session", e.cfg.SessionTimeout)
	}
	e.cfg.Log.Info(text, attrs...)
}

// outcome maps err to the result of Run. A requested shutdown is an error only if it interrupts a bounded run.
func outcome(ctx context.Context, bounded bool, err error) error {
	switch {
	case errors.Is(err, errRunComplete):
		return nil
	case ctx.Err() != nil && (err == nil || errors.Is(err, ctx.Err())):
		if bounded {
			return fmt.Errorf("the bounded run was stopped before the end of its input; its progress is committed: %w", context.Cause(ctx))
		}
		return nil
	}
	return err
}

func (e *Engine) runWorkers(runCtx context.Context, bounded bool, end func(string, int32) int64) error {
	stay := e.keepMembership(runCtx, bounded)
	working, flushed := e.flushBeforeStop(runCtx, bounded)
	defer flushed()
	g, ctx := errgroup.WithContext(working)
	defer e.logSlowShutdown(ctx)()
	standbys := e.newStandbys(bounded)
	databases := e.newDatabases()
	e.mu.Lock()
	for i := range e.cfg.Workers {
		cfg := e.workerConfig(i, bounded, end)
		cfg.Stay = stay
		if standbys != nil {
			cfg.Copies, cfg.Balance.Copying = standbys, standbys.Report
		}
		if databases != nil {
			cfg.Databases = databases
		}
		w := worker.New(cfg)
		e.workers = append(e.workers, w)
		g.Go(func() error { return w.Run(ctx) })
	}
	e.mu.Unlock()
	e.openStores()
	if standbys != nil {
		g.Go(func() error { return standbys.Run(ctx) })
	}
	if databases != nil {
		g.Go(func() error { return databases.Run(ctx) })
	}
	g.Go(func() error { return e.watch.Run(ctx) })
	g.Go(func() error { return e.updateInventory(ctx) })
	g.Go(func() error { return e.watchBlockingTxns(ctx) })
	g.Go(func() error { return e.monitor(ctx) })
	if e.db != nil {
		g.Go(func() error { return e.watchDB(ctx) })
		g.Go(func() error { return e.flushPeriodically(ctx) })
		g.Go(func() error { return e.deleteExpired(ctx) })
	}
	if e.globals != nil && !bounded { // a bounded run uses the global tables as loaded at startup
		g.Go(func() error { return e.globals.Follow(ctx) })
	}
	if topics := deadLetterTopics(e.cfg.Plan); len(topics) > 0 && e.cfg.Metrics != nil {
		g.Go(func() error { return e.reportDLQMetrics(ctx, topics) })
	}
	if bounded {
		g.Go(func() error { return e.awaitEnd(ctx) })
	}
	e.phase.Store("")
	e.cfg.Log.Info("running", "app", e.cfg.Plan.App, "instance", e.cfg.Instance, "workers", e.cfg.Workers, "tasks_of_app", e.layout.Total())
	err := e.closeDatabases(g.Wait())
	if runCtx.Err() != nil && errors.Is(err, context.Canceled) {
		return runCtx.Err()
	}
	return err
}

func (e *Engine) workerConfig(i int, bounded bool, end func(string, int32) int64) worker.Config {
	c, workers := e.cfg, int64(e.cfg.Workers)
	var read []string
	balance := assignor.Config{Instance: c.Instance, Address: e.answers.address}
	for s, sub := range c.Plan.Subs {
		a := assignor.SubTopology{ID: sub.ID, Partitions: e.layout.Tasks[s], Counts: map[string]int32{}, Stateful: len(sub.Stores) > 0}
		for _, n := range sub.Sources {
			topic := c.Plan.TopicOf(n)
			read = append(read, topic)
			a.Topics = append(a.Topics, topic)
			if p := e.layout.Partitions(topic); p < a.Partitions {
				a.Counts[topic] = p
			}
		}
		balance.Topology = append(balance.Topology, a)
	}
	if i == 0 && e.db != nil {
		balance.Warm = e.warmTasks // only the first worker reports the instance's local state
	}
	name := workerName(c.Instance, i)
	w := worker.Config{
		Plan: c.Plan, Layout: e.layout, DB: e.db, Catalog: e.catalog(), Admin: e.admin, Asker: e.client, Opening: e.dir.opening, Balance: balance,
		Restorer: e.restorer(&e.restoring), Watch: e.watch,
		Client: client.Config{
			Common: e.clientOptions(), Last: c.Replaced.Client, Group: c.Plan.App, Instance: name, Topics: read, Catalog: e.catalog(),
			Transactional: c.ExactlyOnce, SessionTimeout: c.SessionTimeout, TransactionTimeout: c.TransactionTimeout,
			FetchMaxBytes: c.FetchMaxBytes, BufferBytes: max(e.memory.buffers/workers, 8<<20), OffsetFetch: e.offsetFetch,
		},
		CommitInterval: c.CommitInterval, CheckpointAge: c.CheckpointAge,
		CacheBytes: cmp.Or(c.Replaced.CacheBytes, (e.memory.caches-e.globalBytes())/workers),
		Globals:    e.globalsByNode(),
		Hook:       c.Replaced.Hook, PurgeEvery: c.Replaced.PurgeEvery, SilentAfter: c.Replaced.SilentAfter, CarryOnFor: c.Replaced.CarryOnFor,
		Log: c.Log, Told: &e.logOnce, Heir: e.orphans, Metrics: e.metrics.Worker(name, c.Plan.Names), Trace: flow.NewTracer(c.Tracer, c.Plan.App),
	}
	if bounded {
		w.Bounded = end
	}
	return w
}

func (e *Engine) restorer(progress *restore.Progress) *restore.Restorer {
	return &restore.Restorer{
		Options: append(e.clientOptions(), client.Pools(e.memory.buffers/2)),
		Client:  e.client, Admin: e.admin, Log: e.cfg.Log, Now: time.Now, Progress: progress,
		BulkFrom: e.cfg.Replaced.BulkFrom, BulkBytes: e.memory.bulk / concurrentOpens,
	}
}

// workerName returns a worker's static member ID, which is also the suffix of its transactional ID.
func workerName(instance string, i int) string { return fmt.Sprintf("%s.%d", instance, i) }

// flushPeriodically flushes Pebble's memtables. Pebble runs without a WAL, so a crash loses unflushed writes.
func (e *Engine) flushPeriodically(ctx context.Context) error {
	t := time.NewTicker(max(e.cfg.CheckpointAge/2, time.Millisecond))
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
			if err := e.db.Checkpoint(); err != nil {
				return fmt.Errorf("cannot flush state to disk: %w", err)
			}
		}
	}
}

// awaitEnd returns errRunComplete when all tasks of a bounded run are done.
func (e *Engine) awaitEnd(ctx context.Context) error {
	t := time.NewTicker(10 * time.Millisecond)
	defer t.Stop()
	var since time.Time
	generation := int32(0)
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-t.C:
			assigned, done := e.progress()
			if g := e.generation(); !done || g != generation || since.IsZero() {
				since, generation = now, g
			}
			finished := done && assigned == e.layout.Total()
			// Other instances may own some tasks. If one has died, its tasks are reassigned only after its session
			// expires, so this instance's assignment must stay unchanged for longer than the session timeout.
			if !finished && now.Sub(since) > e.cfg.SessionTimeout+3*time.Second {
				finished, since = e.isGroupStable(ctx), now
			}
			if finished {
				if err := e.drainDatabases(ctx, assigned); err != nil {
					return err
				}
			}
		}
	}
}

// progress returns the number of assigned tasks and whether all of them are done.
func (e *Engine) progress() (assigned int, done bool) {
	done = true
	for _, w := range e.workers {
		s := w.State()
		assigned += s.Tasks
		done = done && s.Assigned && s.Done == s.Tasks
	}
	return assigned, done
}

// generation returns the sum of the group generations that the workers have seen. It is used only to detect rebalances.
func (e *Engine) generation() (sum int32) {
	for _, w := range e.workers {
		sum += w.State().Generation
	}
	return sum
}

const phaseStopped = "stopped"

var errStopped = errors.New("the app has stopped")

// Ready returns nil if every task assigned to this instance is running. Otherwise the error describes what the app is
// waiting for.
func (e *Engine) Ready() error {
	if cause := e.away.Load(); cause != nil && *cause != nil {
		return fmt.Errorf("the app is waiting for %w", *cause)
	}
	switch phase, _ := e.phase.Load().(string); phase {
	case "":
	case phaseStopped:
		return errStopped
	default:
		return fmt.Errorf("the app is waiting %s", phase)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, w := range e.workers {
		if s := w.State(); !s.Assigned || s.Running < s.Tasks {
			return e.notReady(s)
		}
	}
	if k := e.databases.Load(); k != nil {
		if cause := k.Trouble(); cause != nil {
			return fmt.Errorf("the app is waiting for %w", cause)
		}
	}
	return nil
}

// Restored is how many records of changelogs were replayed, and how many tasks'
// stores had any to replay.
func (e *Engine) Restored() (records, stores, rebuilt int64) {
	return e.restoring.Records.Load(), e.restoring.Restores.Load(), e.restoring.Rebuilt.Load()
}
