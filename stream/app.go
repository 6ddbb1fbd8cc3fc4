package stream

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/runtime/engine"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/runtime/queryservice/route"
	"github.com/weirstream/weir/internal/sys/cgroup"
	"github.com/weirstream/weir/internal/sys/version"
)

// An App is a runnable topology. It runs once. Ready may be called from any
// goroutine.
type App struct {
	engine hooks.Runtime
	router query.Router // of questions about state
	log    *slog.Logger
	name   string
	top    *Topology
	plan   *graph.Plan
	ran    atomic.Bool
}

// Build checks the description and the configuration, and readies them to run.
// It opens nothing, and reports every mistake, joined, each with the place in
// the code that made it.
func (top *Topology) Build(cfg Config) (*App, error) {
	name := cfg.ID
	if name == "" {
		name = top.graph.Name
	}
	plan, err := top.graph.Build(name, &cfg.OnError.p)
	if err := errors.Join(err, cfg.check()); err != nil {
		return nil, err
	}
	if plan.HasState() && cfg.StateDir == "" {
		return nil, errNoStateDir
	}
	cfg.fill()
	queries, _ := cfg.queries() // checked
	e := engine.New(engine.Config{
		Plan: plan, Brokers: cfg.Brokers, Client: cfg.Client, Instance: cfg.Instance, StateDir: cfg.StateDir,
		ExactlyOnce: cfg.Guarantee == ExactlyOnce, CommitInterval: cfg.CommitInterval, CheckpointAge: cfg.CheckpointAge,
		SessionTimeout: cfg.SessionTimeout, TransactionTimeout: cfg.TransactionTimeout, StateRetention: cfg.StateRetention,
		Standbys: cfg.Standbys, Zone: cfg.Zone, StandbyRate: cfg.StandbyRate,
		Workers: cfg.Workers, MemoryLimit: cfg.MemoryLimit, FetchMaxBytes: cfg.FetchMaxBytes, Replication: int16(cfg.Replication),
		Log: cfg.Logger, Metrics: cfg.Metrics, Tracer: cfg.Tracer, Replaced: cfg.replaced,
		Queries: queries,
	})
	return &App{log: cfg.Logger, name: name, top: top, plan: plan, engine: e, router: e.Router()}, nil
}

// check returns what is wrong with the configuration, joined.
func (c *Config) check() error {
	var errs []error
	bad := func(wrong bool, format string, args ...any) {
		if wrong {
			errs = append(errs, fmt.Errorf("Config."+format, args...))
		}
	}
	bad(len(c.Brokers) == 0, "Brokers is empty: give at least one host:port")
	bad(c.Guarantee != ExactlyOnce && c.Guarantee != AtLeastOnce, "Guarantee is %d", c.Guarantee)
	bad(c.CommitInterval < 0, "CommitInterval is %v", c.CommitInterval)
	bad(c.Workers < 0, "Workers is %d", c.Workers)
	bad(c.MemoryLimit < 0 || c.MemoryLimit > 0 && c.MemoryLimit < minMemory, "MemoryLimit is %d bytes: at least %d are needed",
		c.MemoryLimit, minMemory)
	bad(c.Replication < 0 || c.Replication > 100, "Replication is %d", c.Replication)
	bad(c.SessionTimeout < 0 || c.TransactionTimeout < 0 || c.CheckpointAge < 0 || c.StateRetention < 0, "a timeout is negative")
	bad(c.Standbys < 0, "Standbys is %d", c.Standbys)
	bad(c.StandbyRate < 0, "StandbyRate is %d bytes per second", c.StandbyRate)
	bad(c.FetchMaxBytes < 0, "FetchMaxBytes is %d", c.FetchMaxBytes)
	bad(strings.ContainsAny(c.Instance, " \t\n/"), "Instance %q holds a space or a slash", c.Instance)
	if _, err := c.queries(); err != nil {
		errs = append(errs, err)
	}
	return errors.Join(append(errs, ownOptions(c.Client))...)
}

// queries is where questions are answered; nil for nowhere.
func (c *Config) queries() (*route.Address, error) {
	if c.Queries == "" {
		if c.QueriesAddress != "" {
			return nil, errors.New("Config.QueriesAddress has no effect without Config.Queries")
		}
		return nil, nil
	}
	a, err := route.ParseAddress(c.Queries, c.QueriesAddress)
	if err != nil {
		return nil, fmt.Errorf("Config.Queries is %q, Config.QueriesAddress %q: %w", c.Queries, c.QueriesAddress, err)
	}
	return &a, nil
}

const (
	minMemory     = cgroup.Least // of MemoryLimit, in bytes
	defaultMemory = 512 << 20    // where none is set
)

// reserved are the client options that Weir sets itself.
var reserved = []string{
	"SeedBrokers", "ConsumerGroup", "InstanceID", "TransactionalID", "TransactionTimeout", "ConsumeTopics",
	"ConsumePartitions", "ConsumeRegex",
	"Balancers", "SessionTimeout", "RebalanceTimeout", "HeartbeatInterval", "RecordPartitioner", "FetchIsolationLevel",
	"ConsumeResetOffset",
	"RequiredAcks", "DisableIdempotentWrite", "AutoCommitMarks", "GreedyAutoCommit", "ShareGroup",
}

// ownOptions refuses options that Weir sets itself: they would break its
// guarantees.
func ownOptions(opts []kgo.Opt) error {
	// These defaults are made anew for each client: to be compared they must be
	// given.
	base := []kgo.Opt{kgo.Balancers(kgo.CooperativeStickyBalancer()), kgo.RecordPartitioner(kgo.ManualPartitioner())}
	plain, err := kgo.NewClient(base...)
	if err != nil {
		return err
	}
	defer plain.Close()
	var errs []error
	for _, opt := range opts {
		probe, err := kgo.NewClient(append(base[:len(base):len(base)], opt)...)
		if err != nil {
			errs = append(errs, fmt.Errorf("Config.Client: %w", err))
			continue
		}
		for _, name := range reserved {
			if fmt.Sprint(plain.OptValues(name)) != fmt.Sprint(probe.OptValues(name)) {
				errs = append(errs, fmt.Errorf("Config.Client has kgo.%s, which Weir sets itself", name))
			}
		}
		probe.Close()
	}
	return errors.Join(errs...)
}

// fill puts defaults where nothing was set.
func (c *Config) fill() {
	set(&c.CommitInterval, 100*time.Millisecond)
	set(&c.CheckpointAge, 10*time.Second)
	set(&c.SessionTimeout, 10*time.Second)
	set(&c.TransactionTimeout, 30*time.Second)
	set(&c.StateRetention, time.Hour)
	if c.MemoryLimit == 0 {
		c.MemoryLimit = memoryFor(false)
	}
	set(&c.FetchMaxBytes, 1<<20)
	set(&c.Workers, runtime.GOMAXPROCS(0))
	if c.Replication == 0 {
		c.Replication = -1 // the brokers' default
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	tellOfMemory(c.Logger, c.MemoryLimit)
}

func set[T comparable](at *T, value T) {
	var zero T
	if *at == zero {
		*at = value
	}
}

var (
	errNoStateDir = errors.New("Config.StateDir is needed: the topology keeps state")
	errRanBefore  = errors.New("the app has run before: build another")
)

// Run checks the topology against the brokers and processes until ctx is done;
// then it commits and returns nil. If the instance has a name that lasts (set as
// Config.Instance, or kept in a state directory that it has come back to before),
// the group keeps its tasks for it as long as its session lasts, so that a restart
// moves nothing; otherwise, as the last instance, and after Leave, it leaves the
// group. It returns an error when
// it cannot go on: what stopped it, and what to do. At the start it waits for a
// broker to answer, and gives up after a minute; later on it waits as long as it
// takes.
func (a *App) Run(ctx context.Context) error {
	return a.run(ctx, false)
}

// RunUntilEnd processes what the sources hold now, closes every window, commits
// and returns. Records that arrive meanwhile are left for a later run; they
// cannot go into windows that this run has closed. That includes what the app
// writes to its own sources, so a cycle of topics advances by one hop per run.
// Wall-clock timers that are not due yet stay pending. Both are logged.
func (a *App) RunUntilEnd(ctx context.Context) error {
	return a.run(ctx, true)
}

// run says first which Weir it is: whoever reports a mistake has the log.
func (a *App) run(ctx context.Context, toEnd bool) error {
	if !a.ran.CompareAndSwap(false, true) {
		return errRanBefore
	}
	a.log.Info("starting", "app", a.name, "weir", version.Weir())
	if err := prepareSerdes(ctx, a.plan, a.log); err != nil {
		return err
	}
	return a.engine.Run(ctx, toEnd)
}

// Leave says that the instance will not come back: when it stops, others have its
// tasks at once, and do not wait for it. It may be called at any time before that.
func (a *App) Leave() { a.engine.Leave() }

// Ready returns nil while every task of this instance runs, else an error that
// says what is waited for.
func (a *App) Ready() error { return a.engine.Ready() }
