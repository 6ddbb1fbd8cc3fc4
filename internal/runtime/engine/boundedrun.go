package engine

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// errRunComplete stops the workers when a bounded run has processed all of its input.
var errRunComplete = errors.New("the bounded run is complete")

// awaitEnd returns errRunComplete when all tasks of a bounded run are done.
func (e *Engine) awaitEnd(ctx context.Context) error {
	t := time.NewTicker(10 * time.Millisecond)
	defer t.Stop()
	var since time.Time
	generation := int32(0)
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-t.C:
			assigned, done := e.workers.progress()
			if g := e.workers.Generation(); !done || g != generation || since.IsZero() {
				since, generation = now, g
			}
			finished := done && assigned == e.layout.Total()
			// Other instances may own some tasks. If one has died, its tasks are reassigned only after its session
			// expires, so this instance's assignment must stay unchanged for longer than the session timeout.
			if !finished && now.Sub(since) > e.cfg.SessionTimeout+3*time.Second {
				finished, since = isGroupStable(ctx, e.cfg, e.admin), now
			}
			if finished {
				if err := e.drainDatabases(ctx, assigned); err != nil {
					return err
				}
			}
		}
	}
}

// isGroupStable reports whether no rebalance is in progress. A rebalance may be waiting for a dead member that still
// owns tasks.
func isGroupStable(ctx context.Context, cfg *Config, admin *kadm.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, describeGroupTimeout)
	defer cancel()
	groups, err := admin.DescribeGroups(ctx, cfg.Plan.App)
	return err == nil && groups[cfg.Plan.App].State == "Stable"
}

// logUnprocessed logs what was appended to the sources after a bounded run fixed their end offsets.
func logUnprocessed(ctx context.Context, cfg *Config, admin *kadm.Client, bounds kadm.ListedOffsets) {
	sources := slices.Compact(slices.Sorted(slices.Values(sourceTopics(cfg.Plan))))
	if len(sources) == 0 { // an empty list would request all topics
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	ends, err := admin.ListEndOffsets(ctx, sources...)
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		cfg.Log.Info("cannot determine whether the bounded run leaves input unprocessed", "error", err)
		return
	}
	for _, topic := range sources {
		left := int64(0)
		for p, end := range ends[topic] {
			left += max(0, end.Offset-bounds[topic][p].Offset)
		}
		switch {
		case left == 0:
		case slices.ContainsFunc(cfg.Plan.Nodes, func(n *graph.Node) bool { return n.Kind == graph.Sink && n.Topic == topic }):
			cfg.Log.Warn("the bounded run leaves input unprocessed in a topic that the application both writes and reads, "+
				"because -once and RunUntilEnd read only what the topic had at the start; run the application again to process the rest, "+
				"or use Run to process continuously", "topic", topic, "offsets", left)
		default:
			cfg.Log.Info("input that arrived during the bounded run is left for a later run", "topic", topic, "offsets", left)
		}
	}
}
