package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/metrics"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/runtime/queryservice/route"
	"github.com/weirstream/weir/internal/runtime/queryservice/web"
)

const (
	maxConcurrentQueries = 1024 // of programs, and as many of other instances
	shutdownTimeout      = time.Second
)

// maxURLBytes bounds the request line and headers. Keys and cursors are part of the URL.
const maxURLBytes = 1 << 20

// answers are how an instance answers questions about the app's state.
type answers struct {
	router  *route.Router
	address string // for other instances; empty if they cannot ask
	counts  atomic.Pointer[metrics.App]
}

func newAnswers(e *Engine) *answers {
	a, app := &answers{}, e.cfg.Plan.App
	a.router = route.New(route.Config{
		App: app, Stores: e, Own: e, Generation: e.lockedGeneration, Instance: func() string { return e.cfg.Instance },
		Group: func(ctx context.Context) (*route.Group, error) {
			described, err := inspect.Group(ctx, e.admin, app)
			if err == nil {
				err = described.Err
			}
			return route.GroupOf(described), err
		},
		Counted: func(result route.Result, took time.Duration) {
			if m := a.counts.Load(); m != nil {
				m.Asked(string(result), took)
			}
		},
	})
	return a
}

// Router answers questions about the state of the app, whichever instance has it. It may be asked at any time.
func (e *Engine) Router() query.Router { return e.answers.router }

// Answers serves what programs in other languages ask.
func (e *Engine) Answers() http.Handler {
	return web.Handler{Stores: e, Router: e.answers.router, AtATime: maxConcurrentQueries}.Mux()
}

// answer serves questions of programs and of other instances, if it is to, until the function that it returns is called.
func (e *Engine) answer() (stop func(), err error) {
	e.answers.counts.Store(e.metrics)
	if e.cfg.Queries == nil {
		return e.answers.router.Close, nil
	}
	listener, err := net.Listen("tcp", e.cfg.Queries.Listen)
	if err != nil {
		return nil, fmt.Errorf("cannot listen for queries on %s; choose another address (Config.Queries, -queries or WEIR_QUERIES): %w",
			e.cfg.Queries.Listen, err)
	}
	e.answers.address = e.cfg.Queries.Told(listener.Addr())
	mux := http.NewServeMux()
	mux.Handle("POST "+route.Path, route.Handler(e.cfg.Plan.App, e.cfg.Instance, e, maxConcurrentQueries))
	mux.Handle("/", e.Answers())
	var handler http.Handler = mux
	if e.cfg.Queries.OnlyLocal() {
		handler = web.OnlyLocal(mux)
	}
	server := &http.Server{
		Handler: handler, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: time.Minute, WriteTimeout: time.Minute,
		IdleTimeout: time.Minute, MaxHeaderBytes: maxURLBytes, ErrorLog: slog.NewLogLogger(e.cfg.Log.Handler(), slog.LevelDebug),
	}
	e.cfg.Log.Info("serving interactive queries", "at", listener.Addr(), "others_ask_at", e.answers.address)
	go func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			e.cfg.Log.Error("the query server failed; interactive queries are no longer served", "error", err)
		}
	}()
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
		defer cancel()
		if server.Shutdown(ctx) != nil {
			_ = server.Close() // fails the queries that are still running
		}
		e.answers.router.Close()
	}, nil
}

// lockedGeneration is generation for others than the goroutine of Run.
func (e *Engine) lockedGeneration() int32 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.generation()
}
