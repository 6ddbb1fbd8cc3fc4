package queryservice

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/weirstream/weir/internal/runtime/queryservice/route"
	"github.com/weirstream/weir/internal/runtime/queryservice/web"
)

const (
	maxConcurrentQueries = 1024        // applies separately to HTTP clients and to other instances
	shutdownTimeout      = time.Second // grace period for running queries
)

// maxURLBytes bounds the request line and headers. Keys and cursors are part of the URL.
const maxURLBytes = 1 << 20

// Handler returns the JSON query API.
func (s *Service) Handler() http.Handler {
	return web.Handler{Stores: s, Router: s.router, MaxConcurrent: maxConcurrentQueries}.Mux()
}

// Address returns the address to advertise to other instances, or "" if there is no query server. Call it after Start.
func (s *Service) Address() string { return s.address }

// Start attaches the instance's resources and, if Config.Address is set, serves HTTP clients and other instances until
// stop is called. It must be called once, before Publish.
func (s *Service) Start(res Resources) (stop func(), err error) {
	s.res = res
	s.metrics.Store(res.Metrics)
	if s.cfg.Address == nil {
		return s.router.Close, nil
	}
	listener, err := net.Listen("tcp", s.cfg.Address.Listen)
	if err != nil {
		return nil, fmt.Errorf("cannot listen for queries on %s; choose another address (Config.Queries, -queries or WEIR_QUERIES): %w",
			s.cfg.Address.Listen, err)
	}
	s.address = s.cfg.Address.Advertised(listener.Addr())
	mux := http.NewServeMux()
	mux.Handle("POST "+route.Path, route.Handler(s.cfg.App, res.Instance, s, maxConcurrentQueries))
	mux.Handle("/", s.Handler())
	var handler http.Handler = mux
	if s.cfg.Address.OnlyLocal() {
		handler = web.OnlyLocal(mux)
	}
	server := &http.Server{
		Handler: handler, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: time.Minute, WriteTimeout: time.Minute,
		IdleTimeout: time.Minute, MaxHeaderBytes: maxURLBytes, ErrorLog: slog.NewLogLogger(s.cfg.Log.Handler(), slog.LevelDebug),
	}
	s.cfg.Log.Info("serving interactive queries", "at", listener.Addr(), "others_ask_at", s.address)
	go func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			s.cfg.Log.Error("the query server failed; interactive queries are no longer served", "error", err)
		}
	}()
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
		defer cancel()
		if server.Shutdown(ctx) != nil {
			_ = server.Close() // fails the queries that are still running
		}
		s.router.Close()
	}, nil
}
