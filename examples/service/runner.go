package main

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/stream"
)

// A runner keeps the topology running. An App runs only once, so handlers load the current one for each request.
type runner struct {
	top *stream.Topology
	cfg stream.Config
	app atomic.Pointer[stream.App]
}

func (r *runner) build() error {
	app, err := r.top.Build(r.cfg)
	if err == nil {
		r.app.Store(app)
	}
	return err
}

func (r *runner) run(ctx context.Context) error {
	for {
		err := r.app.Load().Run(ctx)
		if !errors.Is(err, stream.ErrTryAgain) {
			return err
		}
		slog.Warn("starting the stream processing again", "error", err)
		if err := r.build(); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
		}
	}
}

// probes serves /healthz, /readyz and /metrics. The service is ready while the app is, and until ctx is done.
func (r *runner) probes(ctx context.Context, metrics prometheus.Gatherer) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/readyz" && ctx.Err() != nil {
			http.Error(w, "the service is shutting down", http.StatusServiceUnavailable)
			return
		}
		r.app.Load().Handler(metrics).ServeHTTP(w, req)
	}
}
