// Package hooks lets Weir's own packages reach what package stream does not show
// its users: the plan of a topology, and what a test replaces.
package hooks

import (
	"context"
	"net/http"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/query"
)

// PlanOf returns the checked plan of a *stream.Topology under the app's name,
// or under the topology's own if that is empty.
var PlanOf func(topology any, app string) (*graph.Plan, error)

// PlacingOf returns the function that a stream.Topic has in place of a partitioner,
// nil if it has none.
var PlacingOf func(topic any) *graph.Placing

// AppOf returns a *stream.App that cannot be run, and answers questions about the state of a *stream.Topology by asking
// a router.
var AppOf func(topology any, plan *graph.Plan, router query.Router, runtime Runtime) any

// Runtime is the part of the engine that a stream.App uses. Package streamtest has a second implementation.
type Runtime interface {
	// Run processes records until ctx is done, or until the end of the input if toEnd is set.
	Run(ctx context.Context, toEnd bool) error
	// Leave makes the instance leave the consumer group when it stops.
	Leave()
	// Ready returns nil while all tasks run.
	Ready() error
	// Healthy returns nil unless the process needs a restart.
	Healthy() error
	// Answers serves interactive queries.
	Answers() http.Handler
}

// Override replaces what an app takes from its surroundings. cfg is a
// *stream.Config.
var Override func(cfg any, r Replacements)

// Main replaces what the app of stream.Main takes from its surroundings. It is
// set before that is called.
var Main Replacements

// Replacements are what a test replaces. What is unset stays as it is.
type Replacements struct {
	FS     vfs.FS          // where state is kept
	Hook   checkpoint.Hook // called at each crash point
	Client []kgo.Opt       // added last to each Kafka client

	CacheBytes  int64         // that the caches of a worker may take
	BulkFrom    int64         // from how many changelog records on a restore is done in bulk
	PurgeEvery  time.Duration // how often what is not needed is deleted from internal topics
	WatchEvery  time.Duration // how often topics are looked at, which may have been deleted
	SilentAfter time.Duration // how long windows wait for partitions without records until that is said
	CarryOnFor  time.Duration // how long other tasks go on after one has failed for good
	HeldAfter   time.Duration // how long another program's transaction may be open in a source until that is said
	StillAfter  time.Duration // how long a worker may be busy with one thing until the app is taken for stuck

	MostWaiting int64 // offsets that may wait in a database's log until its task is held

	LettersEvery time.Duration // how often open dead letters are counted
}
