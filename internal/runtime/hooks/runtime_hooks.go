// Package hooks gives Weir's own packages access to unexported parts of package stream: the plan of a topology, and
// overrides for tests. Package stream sets the function variables.
package hooks

import (
	"context"
	"net/http"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/spill"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/query"
)

// PlanOf returns the validated plan of a *stream.Topology. If app is empty, the topology's name is used as the app
// name.
var PlanOf func(topology any, app string) (*graph.Plan, error)

// PartitionerOf returns the custom partitioning function of a stream.Topic, or nil if it has none.
var PartitionerOf func(topic any) *graph.CustomPartitioner

// AppOf returns a *stream.App for a *stream.Topology that sends queries to router and delegates its lifecycle to
// runtime.
var AppOf func(topology any, plan *graph.Plan, router query.Router, runtime Runtime) any

// Runtime is the part of the engine that a stream.App uses. Package streamtest has a second implementation.
type Runtime interface {
	// Run processes records until ctx is done or, if toEnd is set, until the end of the input.
	Run(ctx context.Context, toEnd bool) error
	// Leave makes the instance leave its consumer group at shutdown.
	Leave()
	// Ready returns nil if all assigned tasks are running.
	Ready() error
	// Healthy returns an error if the process needs a restart.
	Healthy() error
	// QueryHandler returns the HTTP handler of the JSON query API.
	QueryHandler() http.Handler
}

// Override applies test overrides to cfg, which must be a *stream.Config.
var Override func(cfg any, r Replacements)

// JobOf returns the environment in which commands run for a *stream.App.
var JobOf func(app any) *command.Job

// Main holds the test overrides for the app that stream.Main runs. Set it before calling stream.Main.
var Main Replacements

// Replacements overrides dependencies and internal tuning values in tests. Zero fields keep their defaults.
type Replacements struct {
	FS     vfs.FS          // file system of the state directory
	Hook   checkpoint.Hook // called at each crash point
	Client []kgo.Opt       // added last to each Kafka client
	// Deploy is called at each of deploy.Points, and at deploy.BeforeStart, by a job that deploys at startup.
	Deploy func(point string) error
	// SpillFile wraps the scratch file of each worker.
	SpillFile func(spill.File) spill.File

	CacheBytes       int64         // store cache size per worker
	QueueBytes       int64         // budget for queued records per worker
	BulkFrom         int64         // minimum changelog size, in records, for a bulk restore
	PurgeEvery       time.Duration // interval between purges of internal topics
	WatchEvery       time.Duration // interval between checks for deleted or changed topics
	StallWarnAfter   time.Duration // delay before warning that idle partitions stall the watermark
	DrainTimeout     time.Duration // how long the other tasks continue after a fatal task failure
	BlockingTxnAfter time.Duration // delay before warning about an open transaction in a source topic
	StuckAfter       time.Duration // time without progress after which a worker counts as stuck

	MaxSinkLag int64 // lag of a database sink, in offsets, at which its task's inputs are paused

	DLQCountEvery time.Duration // interval between counts of unresolved dead letters
}
