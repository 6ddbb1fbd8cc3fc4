package stream

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"

	"go.opentelemetry.io/otel"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/runtime/standalone"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// Main runs a topology as a standalone job; call it from your main function. It runs until SIGINT or SIGTERM, then
// commits and returns (see [App.Run]). SIGUSR1 also leaves the consumer group, so that the tasks are reassigned
// immediately (see [App.Leave]). A second signal terminates the process at once.
//
// Main logs to standard error. It exits with status 1 on a runtime failure, and with 78 on invalid settings, an invalid
// topology, or a topology that is incompatible with the existing state, which supervisors should not retry. A panic exits
// with status 2.
//
// Flags override environment variables (see [FromEnv]), which override the configuration file:
//
//	-brokers host:port,...  WEIR_BROKERS
//	-state-dir directory    WEIR_STATE_DIR
//	-http host:port         WEIR_HTTP: serve /healthz, /readyz and /metrics (see App.Handler)
//	-queries host:port      WEIR_QUERIES: serve interactive queries (see Config.Queries)
//	-deploy location        WEIR_DEPLOY: first deploy this release, with savepoints there
//	-config file            WEIR_CONFIG: YAML file whose keys are the flag names
//	-log-level level        WEIR_LOG_LEVEL
//	-once                   process the input up to its current end, close all windows and exit
//	-h                      list all flags
//
// Main assumes that the job owns the process, and tunes the garbage collector for MemoryLimit unless GOGC or GOMEMLIMIT
// is set. In a container with a memory limit, MemoryLimit defaults to 90% of that limit unless GOMEMLIMIT is set.
//
// To enable tracing, call otel.SetTracerProvider before Main or in topology.
//
// A job may define its own flags with package flag. Main parses them before it calls topology; in the configuration
// file they go under "job:".
func Main(topology func() *Topology) {
	ctx := standalone.Context()
	flag.CommandLine.Init(flag.CommandLine.Name(), flag.ContinueOnError) // otherwise package flag exits with status 2, like a panic
	err := runMain(ctx, topology, flag.CommandLine, os.Args[1:], os.Stdout, os.Stderr)
	var usage *usageError
	var refused *inventory.RefusedError
	var exit command.Exit
	switch {
	case errors.Is(err, flag.ErrHelp):
	case errors.As(err, &exit):
		os.Exit(int(exit))
	case errors.As(err, &usage), errors.As(err, &refused):
		os.Exit(describe.ExitConfig)
	case err != nil:
		os.Exit(1)
	}
}

const httpSetting = "-http or WEIR_HTTP"

var errNoBrokersFlag = errors.New("no brokers: set WEIR_BROKERS or give -brokers, as in -brokers localhost:9092")

// usageError marks invalid settings or an invalid topology, which a restart cannot fix.
type usageError struct{ error }

func (e *usageError) Unwrap() error { return e.error }

func runMain(
	ctx context.Context, topology func() *Topology, flags *flag.FlagSet, args []string, stdout, stderr io.Writer,
) error {
	var m mainFlags
	m.register(flags)
	if err := flags.Parse(joinSwitchValues(flags, args)); err != nil {
		return &usageError{err}
	}
	v, err := m.values(flags)
	if flags.NArg() > 0 {
		err = errors.Join(fmt.Errorf("unexpected argument %q; flags after it are not read", flags.Arg(0)), err)
	}
	log := standalone.NewLogger(stderr, v)
	cfg, describing := Config{}, os.Getenv(describe.Request) != ""
	if err == nil {
		if cfg, err = configOf(v); describing && os.Getenv("WEIR_DIAGNOSE") == "" {
			err = nil // describing needs no connection, so the TLS and SASL settings may be incomplete
		}
	}
	switch {
	case err != nil:
		err = &usageError{err}
	case describing:
		if err := describeJob(stdout, topology(), &cfg, m.jobFlags); err != nil {
			fmt.Fprintln(stderr, err) // streamrun shows this to the user
			return &usageError{err}
		}
		return nil
	case os.Getenv(command.Variable) != "":
		cfg.Logger = log
		return runJobCommand(ctx, os.Getenv(command.Variable), topology(), cfg, stdout, stderr)
	default:
		err = m.run(ctx, topology, cfg, v, log, stderr)
	}
	if err != nil {
		log.Error("stopped", "error", err)
	}
	return err
}

func (m *mainFlags) run(
	ctx context.Context, topology func() *Topology, cfg Config, v settings.Values, log *slog.Logger, stderr io.Writer,
) error {
	if len(cfg.Brokers) == 0 {
		return &usageError{errNoBrokersFlag}
	}
	registry := &finalMetricsRegistry{Registry: standalone.NewRegistry(), file: os.Getenv(describe.LastMetrics)}
	cfg.Logger, cfg.Metrics, cfg.testHooks = log, registry, hooks.Main
	if _, given := v["memory-limit"]; !given {
		cfg.MemoryLimit = defaultMemoryLimit(true)
	}
	defer configureGC(cfg.MemoryLimit)()
	top := topology()
	cfg.Tracer = otel.GetTracerProvider() // read after topology(), which may set it
	app, err := top.Build(cfg)
	if errors.Is(err, errNoStateDir) {
		err = errors.New("no state directory for a stateful topology: set WEIR_STATE_DIR or pass -state-dir, for example -state-dir ./state")
	}
	if err != nil {
		return &usageError{err}
	}
	if address := v.Text("http"); address != "" {
		stop, err := standalone.Serve(address, httpSetting, app.Handler(registry), log)
		if err != nil {
			return &usageError{err}
		}
		defer stop()
	}
	if m.once {
		return remedy.Error(app.plan.SQLLocation(), app.deployAndRun(ctx, v, stderr, app.RunUntilEnd))
	}
	if v.On("leave") {
		app.Leave()
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer onLeave(func() { app.Leave(); stop() })()
	return remedy.Error(app.plan.SQLLocation(), app.deployAndRun(ctx, v, stderr, app.Run))
}
