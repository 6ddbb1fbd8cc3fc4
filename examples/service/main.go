// Command service is an HTTP service that embeds Weir. It accepts orders, and serves each shop's totals per hour from its own state.
// docs/guides/embedding.md explains it.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/weirstream/weir/stream"
)

var (
	listen       = flag.String("listen", "127.0.0.1:8000", "`address` of the API")
	admin        = flag.String("admin", cmp.Or(os.Getenv("WEIR_HTTP"), "127.0.0.1:8001"), "`address` of /healthz, /readyz and /metrics")
	withProducts = flag.Bool("products", false, "also serve totals per product; this stands for the next release")
)

func main() {
	flag.Parse()
	stream.HandleCommands(func(cfg *stream.Config) (*stream.Topology, error) { return setUp(cfg).top, nil })

	slog.SetDefault(slog.New(slog.NewJSONHandler(os.Stderr, nil)))
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	if err := serve(ctx); err != nil {
		slog.Error("the service has failed", "error", err)
		if errors.Is(err, stream.ErrRefused) {
			os.Exit(78) // tells a supervisor not to restart it
		}
		os.Exit(1)
	}
}

// setUp defines the release. Commands and the running service must get the same one.
func setUp(cfg *stream.Config) *sales {
	cfg.OnError = stream.DeadLetter("failed-orders")
	cfg.Workers = cmp.Or(cfg.Workers, 1) // raise WEIR_WORKERS if there is lag while cores are idle
	return newSales(*withProducts)
}

// serve runs the service until ctx is done or the stream processing fails.
func serve(ctx context.Context) error {
	cfg, err := stream.FromEnv()
	if err != nil {
		return err
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	cfg.Metrics = registry
	sales := setUp(&cfg)
	runner := &runner{top: sales.top, cfg: cfg}
	if err := runner.build(); err != nil {
		return err
	}
	producer, err := newProducer(cfg)
	if err != nil {
		return err
	}
	defer producer.Close()
	stopProbes, err := serveHTTP(*admin, runner.probes(ctx, registry))
	if err != nil {
		return err
	}
	defer stopProbes()
	stopAPI, err := serveHTTP(*listen, newAPI(sales, runner.app.Load, producer.send, registry))
	if err != nil {
		return err
	}
	defer stopAPI()

	// Requests in progress need the app, so it stops after them.
	processing, stopProcessing := context.WithCancel(context.Background())
	defer stopProcessing()
	context.AfterFunc(ctx, func() {
		stopAPI()
		stopProcessing()
	})
	return runner.run(processing)
}

// serveHTTP serves h until stop is called, which waits for the requests in progress.
func serveHTTP(address string, h http.Handler) (stop func(), err error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	slog.Info("listening", "address", l.Addr().String())
	server := &http.Server{Handler: h, ReadTimeout: requestTimeout, IdleTimeout: time.Minute}
	go func() {
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			slog.Error("an HTTP server has failed", "address", address, "error", err)
		}
	}()
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*requestTimeout)
		defer cancel()
		if err := server.Shutdown(ctx); err != nil {
			slog.Warn("some requests have not finished", "address", address, "error", err)
		}
	}, nil
}
