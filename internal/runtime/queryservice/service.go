// Package queryservice serves the interactive queries of one instance from its active tasks, standby replicas and global
// tables. Subpackage route forwards queries between instances, web provides the JSON API, and access secures both.
package queryservice

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/metrics"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/query/activity"
	"github.com/weirstream/weir/internal/runtime/errorlog"
	"github.com/weirstream/weir/internal/runtime/queryservice/access"
	"github.com/weirstream/weir/internal/runtime/queryservice/route"
	"github.com/weirstream/weir/internal/runtime/worker"
	"github.com/weirstream/weir/internal/storage/standby"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/internal/store"
)

// Config holds the dependencies of a Service that exist before the instance starts.
type Config struct {
	App      string
	Address  *route.Address // nil disables the query server
	Log      *slog.Logger
	Errors   *errorlog.Log // what the instance has logged; required with an Address
	Workers  Workers
	Standbys func() *standby.Manager // returns the current standby manager, or nil
	Describe func() describe.Running // returns a description that the caller owns; required with an Address
	Patterns []*graph.Node           // the sources that read by pattern, before their expansion

	Security    access.Config
	Stores      []string // the stores that are exposed over HTTP; nil for all
	ClientLimit int      // concurrent queries per client of the query server; 0 for the default
}

// Workers gives access to the instance's current workers. It must be safe for concurrent use.
type Workers interface {
	// Owns reports whether a task is assigned to this instance, and whether another owner can be ruled out.
	Owns(t assignor.Task) (assigned, confirmed bool)
	// RequestViews makes the workers open the store views that queries are waiting for.
	RequestViews()
	// Generation returns a value that changes whenever a worker sees a new group generation.
	Generation() int32
	// Reports returns the state and activity of the assigned tasks, in a slice that the caller owns.
	Reports(ctx context.Context) []worker.TaskReport
}

// Resources holds the dependencies of a Service that are created at startup and last until the instance stops.
type Resources struct {
	Instance string
	DB       *store.DB // nil for a stateless topology
	Client   *kgo.Client
	Admin    *kadm.Client
	Catalog  *client.Catalog
	Metrics  *metrics.App
	Restarts *activity.Restarts // immutable; nil without a state directory
}

// Service executes and routes interactive queries. Any goroutine may query it at any time; one goroutine calls Start,
// Publish and MarkStopped, in that order.
type Service struct {
	cfg         Config
	router      *route.Router
	credentials *access.Credentials // loaded by Start

	// Start sets these fields. They need no lock, because queries read them only after loading a non-nil topology.
	res     Resources
	address string
	started time.Time

	topology atomic.Pointer[topology]    // nil until Publish
	metrics  atomic.Pointer[metrics.App] // res.Metrics, for queries that fail before Publish
	stopped  atomic.Bool
	progress sync.Map // caches an activeProgress per storePartition
}

// topology is an immutable snapshot of the running plan. It is replaced when the topics that match a pattern change.
type topology struct {
	plan   *graph.Plan
	layout *topics.Layout // nil until the instance can have tasks
	stores []query.Store

	unavailable map[string]error // by store; see PublishDeployed
}

// New creates a Service. Its stores report query.ErrNotReady until Publish is called.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, credentials: access.New(cfg.Security, cfg.Log)}
	s.router = route.New(route.Config{
		App: cfg.App, Stores: s, Local: s, Generation: cfg.Workers.Generation, Group: s.describeGroup, Observe: s.observe,
		Instance: func() string { return s.res.Instance }, Budget: query.NewBudget(),
		Secure: func(base *http.Transport) http.RoundTripper {
			return s.credentials.Transport(base, cfg.Security.ServesTLS())
		},
	})
	return s
}

// Router returns the router that queries the state of the whole app, on any instance.
func (s *Service) Router() query.Router { return s.router }

// Publish makes the stores of a plan queryable, replacing any earlier plan.
func (s *Service) Publish(plan *graph.Plan, layout *topics.Layout) {
	stores := plan.Stores(func(sub *graph.Sub) int32 { return layout.Tasks[sub.ID] })
	s.topology.Store(&topology{plan: plan, layout: layout, stores: stores})
}

// MarkStopped makes all later queries fail with query.ErrStopped. It may be called without Start.
func (s *Service) MarkStopped() { s.stopped.Store(true) }

func (s *Service) plan() *graph.Plan      { return s.topology.Load().plan }
func (s *Service) layout() *topics.Layout { return s.topology.Load().layout }

func (s *Service) describeGroup(ctx context.Context) (*route.Group, error) {
	described, err := inspect.Group(ctx, s.res.Admin, s.cfg.App)
	if err == nil {
		err = described.Err
	}
	return route.GroupOf(described), err
}

func (s *Service) observe(outcome route.Outcome, took time.Duration) {
	if m := s.metrics.Load(); m != nil {
		m.ObserveQuery(string(outcome), took)
	}
}
