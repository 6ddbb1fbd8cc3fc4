package stream

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"go.opentelemetry.io/otel"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/runtime/hooks"
)

// Main is the main function of a job: it builds the topology, runs it until
// SIGINT or SIGTERM, then commits and returns (see App.Run). SIGUSR1 stops it for
// good: others have its tasks at once (see App.Leave). A second signal ends the
// process at once. What stops the app otherwise is logged, and ends the
// process with status 1; a mistake in the settings or the topology with status
// 78, which supervisors should not answer by trying again. A panic ends it with 2,
// as any Go program.
//
// Settings come from flags, which go before the environment (see FromEnv), which
// goes before a file:
//
//	-brokers host:port,...  WEIR_BROKERS
//	-state-dir directory    WEIR_STATE_DIR
//	-http host:port         WEIR_HTTP: serve /healthz, /readyz and /metrics (see App.Handler)
//	-queries host:port      WEIR_QUERIES: answer questions about state (see Config.Queries)
//	-config file            WEIR_CONFIG: YAML with settings named like these flags
//	-log-level level        WEIR_LOG_LEVEL
//	-once                   process what the sources hold now, close all windows and end
//	-h                      list the rest
//
// The process is the job's own, so Main also sets the garbage collector to what
// costs the least within MemoryLimit, unless GOGC or GOMEMLIMIT are set. If its
// container has a memory limit, MemoryLimit is nine tenths of that, unless it or
// GOMEMLIMIT is set.
//
// Spans go to the provider that the program has given to otel.SetTracerProvider,
// if it has: before it calls Main, or in topology.
//
// A job may define flags of its own in package flag: Main parses them before it
// calls topology, and a file sets them under "job:". Main logs to standard error.
func Main(topology func() *Topology) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)                                         // gives a second signal its usual meaning
	flag.CommandLine.Init(flag.CommandLine.Name(), flag.ContinueOnError) // else package flag ends the process, as if it had panicked
	err := runMain(ctx, topology, flag.CommandLine, os.Args[1:], os.Stdout, os.Stderr)
	var usage *usageError
	switch {
	case errors.Is(err, flag.ErrHelp):
	case errors.As(err, &usage):
		os.Exit(describe.WrongSettings)
	case err != nil:
		os.Exit(1)
	}
}

// A usageError is a mistake of whoever started the job: to start it again as it
// is cannot help.
type usageError struct{ error }

func (e *usageError) Unwrap() error { return e.error }

func runMain(
	ctx context.Context, topology func() *Topology, flags *flag.FlagSet, args []string, stdout, stderr io.Writer,
) error {
	var m mainFlags
	m.register(flags)
	if err := flags.Parse(args); err != nil {
		return &usageError{err}
	}
	v, err := m.values(flags)
	if flags.NArg() > 0 {
		err = errors.Join(fmt.Errorf("unexpected argument %q; flags after it are not read", flags.Arg(0)), err)
	}
	var level slog.Level
	_ = level.UnmarshalText([]byte(v.Text("log-level"))) // a Choice
	log := slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: level}))
	var cfg Config
	if err == nil {
		cfg, err = configOf(v)
	}
	switch {
	case err != nil:
		err = &usageError{err}
	case os.Getenv(describe.Request) != "":
		if err := describeJob(stdout, topology(), &cfg, m.own); err != nil {
			fmt.Fprintln(stderr, err) // for the reader of what streamrun says
			return &usageError{err}
		}
		return nil
	default:
		err = m.run(ctx, topology, cfg, v, log)
	}
	if err != nil {
		log.Error("stopped", "error", err)
	}
	return err
}

func (m *mainFlags) run(ctx context.Context, topology func() *Topology, cfg Config, v settings.Values, log *slog.Logger) error {
	if len(cfg.Brokers) == 0 {
		return &usageError{errors.New("no brokers: set WEIR_BROKERS or give -brokers, as in -brokers localhost:9092")}
	}
	registry := &lastWords{Registry: prometheus.NewRegistry(), file: os.Getenv(describe.LastMetrics)}
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	cfg.Logger, cfg.Metrics, cfg.replaced = log, registry, hooks.Main
	if _, given := v["memory-limit"]; !given {
		cfg.MemoryLimit = memoryFor(true)
	}
	defer limitMemory(cfg.MemoryLimit)()
	top := topology()
	cfg.Tracer = otel.GetTracerProvider() // which topology may have set
	app, err := top.Build(cfg)
	if errors.Is(err, errNoStateDir) {
		err = errors.New("no state directory: set WEIR_STATE_DIR or give -state-dir, as in -state-dir ./state; the topology keeps state")
	}
	if err != nil {
		return &usageError{err}
	}
	if address := v.Text("http"); address != "" {
		stop, err := serve(address, app.Handler(registry), log)
		if err != nil {
			return &usageError{err}
		}
		defer stop()
	}
	if m.once {
		return app.RunUntilEnd(ctx)
	}
	if v.On("leave") {
		app.Leave()
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer onLeave(func() { app.Leave(); stop() })()
	return app.Run(ctx)
}

// serve serves h on addr until the function that it returns is called.
func serve(addr string, h http.Handler, log *slog.Logger) (stop func(), err error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("cannot serve HTTP on %s, choose another address with -http or WEIR_HTTP: %w", addr, err)
	}
	log.Info("serving /healthz, /readyz and /metrics", "address", l.Addr())
	server := &http.Server{Handler: h, ReadHeaderTimeout: 5 * time.Second}
	go func() {
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			log.Error("HTTP is not served any more", "error", err)
		}
	}()
	return func() { _ = server.Close() }, nil
}
