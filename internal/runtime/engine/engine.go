package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/txn"
	"github.com/weirstream/weir/internal/metrics"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/runtime/errorlog"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/runtime/queryservice"
	"github.com/weirstream/weir/internal/runtime/queryservice/access"
	"github.com/weirstream/weir/internal/runtime/queryservice/route"
	"github.com/weirstream/weir/internal/runtime/worker"
	"github.com/weirstream/weir/internal/sink/database"
	"github.com/weirstream/weir/internal/storage/changelog"
	"github.com/weirstream/weir/internal/storage/globaltable"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/standby"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/internal/sys/version"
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
	OrderWait          time.Duration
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
	Deploy             deploy.Options // the deployment at startup, if Dest is set
	Pacer              task.Pacer     // set if Plan is that of a side run
	CaptureFailure     func() error   // of the captures that run beside the engine; may be nil

	InternalTopicConfig map[string]string // the user's overrides

	QueriesSecurity    access.Config
	QueriesStores      []string // nil exposes all stores
	QueriesClientLimit int      // 0 for the default
}

// Engine runs one instance of an app. Run must be called only once; the other exported methods are safe for concurrent use.
//
// A run consists of rounds, each with its own workers; see process.
type Engine struct {
	// cfg is shared with the components. Run sets cfg.Instance at startup and replaces cfg.Plan between rounds.
	cfg *Config

	// Set by New.
	declared     *graph.Plan // cfg.Plan before its patterns are expanded
	memory       budget
	batches      client.BatchBudget // of the workers and the global tables
	workers      *workerSet
	health       *health
	local        *localState
	patterns     *patternWatcher
	queries      *queryservice.Service
	release      func() string    // see inventory.ReleaseOf
	restoreSlots *changelog.Slots // limits the consumers that restore tasks

	// Set once at startup, before any worker starts.
	bounded bool
	client  *kgo.Client  // for metadata and admin requests
	admin   *kadm.Client // wraps client
	catalog *client.Catalog
	brokers *client.Capabilities
	metrics *metrics.App
	orphans *txn.OrphanFencer // nil without exactly-once
	lag     *unattendedLag    // nil without a registry

	deployment ownDeployment // belongs to the goroutine of Run

	// Replaced by the goroutine of Run between rounds, and read-only during a round.
	topicManager *topics.Manager
	layout       *topics.Layout
	watch        *topics.Watch
	globals      *globaltable.Reader // nil without global tables

	// These fields belong to the goroutine of Run; see shouldRestart.
	grownAt       time.Time // when added partitions last ended a round
	mismatchSince time.Time // when the group first rejected the instance since the sources changed

	// Safe for concurrent use.
	standbys  atomic.Pointer[standby.Manager]  // nil for stateless topologies and bounded runs
	databases atomic.Pointer[database.Manager] // nil without database sinks
	leaving   atomic.Bool                      // set by Leave
	suspended atomic.Bool                      // set during awaitDeployment
	logOnce   worker.LogOnce
}

// concurrentRestores limits how many consumers restore an instance's tasks at a time.
const concurrentRestores = 4

// New creates an engine. Call Run to start it.
func New(cfg Config) *Engine {
	logged := &errorlog.Log{}
	if cfg.Queries != nil {
		cfg.Log = logged.Tee(cfg.Log)
	}
	gogc, limit := gcSettings()
	e := &Engine{
		cfg:          &cfg,
		declared:     cfg.Plan,
		memory:       divideMemory(cfg.MemoryLimit, gogc, limit, pebbleInHeap),
		workers:      &workerSet{},
		local:        &localState{cfg: &cfg},
		restoreSlots: changelog.NewSlots(concurrentRestores),
	}
	e.release = sync.OnceValue(func() string { return inventory.ReleaseOf(version.Build(), e.declared) })
	e.health = &health{cfg: &cfg, workers: e.workers}
	e.health.setPhase("to be started")
	e.patterns = &patternWatcher{cfg: &cfg, health: e.health, declared: cfg.Plan}
	e.queries = queryservice.New(queryservice.Config{
		App: cfg.Plan.App, Address: cfg.Queries, Log: cfg.Log, Errors: logged, Workers: e.workers, Standbys: e.standbys.Load,
		Security: cfg.QueriesSecurity, Stores: cfg.QueriesStores, ClientLimit: cfg.QueriesClientLimit, Describe: e.describe,
		Patterns: cfg.Plan.Patterns(),
	})
	return e
}

func (e *Engine) describe() describe.Running {
	guarantee := "at_least_once"
	if e.cfg.ExactlyOnce {
		guarantee = "exactly_once"
	}
	return describe.Running{Release: e.release(), Topology: describe.Of(e.declared, guarantee)}
}

// Brokers returns the bootstrap brokers.
func (e *Engine) Brokers() []string { return e.cfg.Brokers }

// Router returns the router for interactive queries against the whole app. It may be used before Run.
func (e *Engine) Router() query.Router { return e.queries.Router() }

// QueryHandler returns the HTTP handler of the JSON query API.
func (e *Engine) QueryHandler() http.Handler { return e.queries.Handler() }

// Ready returns nil if all assigned tasks are running, no worker is blocked and all sink databases are available. Otherwise the error
// describes what the app is waiting for.
func (e *Engine) Ready() error {
	if err := cmp.Or(e.health.blocked(), e.health.ready()); err != nil {
		return err
	}
	if k := e.databases.Load(); k != nil {
		if cause := k.TransientError(); cause != nil {
			return failure{"sink", fmt.Errorf("the app is waiting for %w", cause)}
		}
	}
	return nil
}

// Healthy returns an error if the process needs a restart: the disk has failed, an error has stopped the app, shutdown
// hangs, or a worker is stuck. Unreachable brokers and a requested shutdown are not failures.
func (e *Engine) Healthy() error {
	if failure := e.local.diskFailure.Load(); failure != nil {
		return failure
	}
	return e.health.live()
}

// Run processes records until ctx is done. If bounded is set, it returns once it has processed the records that the
// source topics contained at startup.
func (e *Engine) Run(ctx context.Context, bounded bool) (err error) {
	defer func() {
		e.queries.MarkStopped()
		e.health.recordExit(ctx, err)
		if err != nil && ctx.Err() == nil {
			metrics.CountRunFailure(e.cfg.Metrics, e.declared.App)
		}
	}()
	e.bounded = bounded
	if err := e.prepare(ctx); err != nil {
		return e.close(outcome(ctx, bounded, err), false)
	}
	crashed := false
	defer func() { err = e.close(err, crashed) }()
	stopServing, err := e.queries.Start(queryservice.Resources{
		Instance: e.cfg.Instance, DB: e.local.db, Client: e.client, Admin: e.admin, Catalog: e.catalog, Metrics: e.metrics,
		Restarts: e.local.dir.restarts,
	})
	if err != nil {
		return err
	}
	defer stopServing()
	if err := e.prepareFirstRound(ctx); err != nil {
		return outcome(ctx, bounded, err)
	}
	e.catalog.LimitTo(e.client)
	var ends kadm.ListedOffsets
	if bounded {
		if ends, err = inputEnds(ctx, e.cfg, e.ends()); err != nil {
			return outcome(ctx, bounded, err)
		}
	}
	err = e.process(ctx, func(topic string, p int32) int64 {
		o, _ := ends.Lookup(topic, p)
		return o.Offset
	})
	crashed = isCrash(err)
	err = outcome(ctx, bounded, err)
	if err == nil {
		if bounded {
			e.tryUpdateInventory(ctx) // a short run may finish before the background update does
			logUnprocessed(ctx, e.cfg, e.admin, ends)
		}
		e.logStopped()
	}
	return err
}

// outcome maps err to the result of Run. A requested shutdown is an error only if it interrupts a bounded run.
func outcome(ctx context.Context, bounded bool, err error) error {
	switch {
	case errors.Is(err, errRunComplete):
		return nil
	case ctx.Err() != nil && (err == nil || errors.Is(err, ctx.Err())):
		if bounded {
			return fmt.Errorf("the bounded run was stopped before the end of its input; its progress is committed, "+
				"so the next run with -once or RunUntilEnd continues from there: %w", context.Cause(ctx))
		}
		return nil
	}
	return err
}

// process runs rounds: each loads the global tables and runs the workers. A new round starts from the last commit after
// corrupt state was discarded or the sources changed. Open transactions have been aborted by then.
func (e *Engine) process(ctx context.Context, end func(string, int32) int64) error {
	for {
		err := e.loadGlobals(ctx)
		round, stop := e.patterns.watch(ctx, e.bounded)
		if err == nil {
			err = e.runWorkers(round, end)
			e.updateInventoryAfterRound(ctx, err)
		}
		stop()
		err = e.local.repair(ctx, err, func() {
			e.health.setPhase("for corrupt state to be discarded")
			e.resetRound()
		})
		if errors.Is(err, errRepaired) {
			continue
		}
		if errors.Is(err, inventory.ErrMustWait) {
			e.resetRound()
			if err := e.awaitDeployment(ctx); err != nil {
				return err
			}
			continue
		}
		if more, err := e.shouldRestart(ctx, round, err); !more {
			return err
		}
		if err := e.prepareNextRound(ctx); err != nil {
			return err
		}
	}
}

// resetRound releases the workers, global tables and gauges of a finished round.
func (e *Engine) resetRound() {
	e.workers.clear()
	if e.globals != nil {
		e.globals.Close()
		for _, t := range e.globals.Tables {
			t.Close()
		}
		e.globals = nil
	}
	e.standbys.Store(nil)
	e.metrics.ForgetRound()
	e.lag.resume()
}

// runWorkers runs the workers and background jobs of one round, until one of them fails or runCtx is done.
func (e *Engine) runWorkers(runCtx context.Context, end func(string, int32) int64) error {
	e.lag.suspend()
	stay := e.keepMembership(runCtx)
	working, flushed := e.local.flushBeforeStop(runCtx, e.bounded)
	defer flushed()
	g, ctx := errgroup.WithContext(working)
	defer e.logSlowShutdown(ctx)()
	standbys := e.newStandbys()
	databases := e.newDatabases()
	control := e.newInventoryWatch()
	report := &failureReport{check: e.failure, rejoin: e.workers.rejoin}
	warnOfManyWorkers(e.cfg, e.layout.Tasks)
	e.queries.Publish(e.cfg.Plan, e.layout) // first, because a query of a local task needs the layout
	e.workers.start(e.cfg.Workers, func(i int) *worker.Worker {
		cfg := e.workerConfig(i, end)
		cfg.KeepMembership, cfg.Control, cfg.Failure = stay, control, report.text
		if standbys != nil {
			cfg.Standbys, cfg.Balance.Copying = standbys, standbys.Report
		}
		if databases != nil {
			cfg.Databases = databases
		}
		w := worker.New(cfg)
		g.Go(func() error { return w.Run(ctx) })
		return w
	})
	if standbys != nil {
		g.Go(func() error { return standbys.Run(ctx) })
	}
	if databases != nil {
		g.Go(func() error { return databases.Run(ctx) })
	}
	g.Go(func() error { return e.watch.Run(ctx) })
	g.Go(func() error { return e.updateInventory(ctx) })
	g.Go(func() error { return control.run(ctx) })
	g.Go(func() error { return report.run(ctx) })
	g.Go(func() error { return watchBlockingTxns(ctx, e.cfg, e.admin, e.catalog, e.workers) })
	g.Go(func() error { return e.health.monitor(ctx, e.client) })
	if e.local.db != nil {
		g.Go(func() error { return e.local.watchDB(ctx) })
		g.Go(func() error { return e.local.flushPeriodically(ctx) })
		g.Go(func() error { return e.local.deleteExpired(ctx, e.workers) })
	}
	if e.globals != nil && !e.bounded { // a bounded run uses the global tables as loaded at startup
		g.Go(func() error { return e.globals.Follow(ctx) })
	}
	if topics := e.cfg.Plan.PolicyTopics(); len(topics) > 0 && e.cfg.Metrics != nil {
		g.Go(func() error { return e.reportDLQMetrics(ctx, topics) })
	}
	if e.bounded {
		g.Go(func() error { return e.awaitEnd(ctx) })
	}
	e.health.setPhase(phaseRunning)
	e.cfg.Log.Info("running", "app", e.cfg.Plan.App, "instance", e.cfg.Instance, "workers", e.cfg.Workers, "tasks_of_app", e.layout.Total())
	err := e.closeDatabases(g.Wait())
	if runCtx.Err() != nil && errors.Is(err, context.Canceled) {
		return runCtx.Err()
	}
	return err
}
