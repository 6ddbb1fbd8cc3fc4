package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// Layout holds the task and partition counts of an application.
type Layout struct {
	Tasks  []int32          // task count by sub-topology
	Counts map[string]int32 // partition count by topic, including internal topics
	Added  map[string]bool  // inputs that the inventory shows the deployed release not to consume

	returning map[string]bool // those of Added that an earlier release has consumed

	Generation int64    // of the inventory at startup; see inventory.Control
	Restored   []string // the IDs of the topics that the last restore wrote

	History   flow.History       // see inventory.Control
	Revisions map[string]int     // see inventory.Inventory.Revisions
	Outline   *inventory.Outline // has the revisions of the sinks; may be nil

	LogIDs map[string]string // see inventory.Inventory
	Starts map[string]int64  // see inventory.Inventory.Starts; valid once Manager.Admit has returned

	started atomic.Pointer[[]string] // see resume.Checker; it changes while tasks open
}

// Partitions is the number of partitions of a topic.
func (l *Layout) Partitions(topic string) int32 { return l.Counts[topic] }

// Total is the number of tasks.
func (l *Layout) Total() (n int) {
	for _, t := range l.Tasks {
		n += int(t)
	}
	return n
}

// Of returns the counts by the nodes and sub-topologies of the layout's plan.
func (l *Layout) Of(p *graph.Plan) *graph.Layout {
	return p.Layout(l.Partitions).Keeping(keepAll(p, l.Partitions))
}

// SourceLayout returns the layout with which the application would start now. It does not wait for missing topics.
func (k *Manager) SourceLayout(ctx context.Context) (*Layout, error) {
	if err := k.loadSources(ctx); err != nil {
		return nil, err
	}
	return k.establishedLayout(ctx)
}

// establishedLayout is SourceLayout for sources that are in the catalog.
func (k *Manager) establishedLayout(ctx context.Context) (*Layout, error) {
	count, err := k.establishedCounts(ctx)
	if err != nil {
		return nil, err
	}
	return runningLayout(k.Plan, count)
}

// InitialLayout returns the layout of an application that has no internal topics yet. It does not ask for them, because the client
// would remember for a while that they are missing.
func (k *Manager) InitialLayout(ctx context.Context) (*Layout, error) {
	if err := k.loadSources(ctx); err != nil {
		return nil, err
	}
	return k.derivedLayout()
}

// derivedLayout returns the layout that follows from the sources alone.
func (k *Manager) derivedLayout() (*Layout, error) {
	return newLayout(k.Plan, k.partitions, func(*graph.Node, int32) int32 { return 0 })
}

// loadSources loads the source topics, which must exist, into the catalog.
func (k *Manager) loadSources(ctx context.Context) error {
	for _, n := range k.Plan.Nodes {
		if n.PartitionedLike != "" {
			if _, err := k.find(ctx, n.PartitionedLike); err != nil {
				return err
			}
		}
		if n.Kind != graph.Source || n.ServesEdits() {
			continue
		}
		if t, err := k.find(ctx, n.Topic); err != nil {
			return err
		} else if t == nil && !k.WillCreate(n.Topic) {
			return fmt.Errorf("source topic %s does not exist, or the application may not describe it; create it first", n.Topic)
		}
	}
	return nil
}

// establishedCounts is like partitions, but leaves out the repartition topics that the application has never used. One that an
// administrator has created with the wrong count must be reported, not adopted. The sources must be in the catalog.
func (k *Manager) establishedCounts(ctx context.Context) (func(topic string) int32, error) {
	names := k.repartitionTopics()
	if err := k.Catalog.Load(ctx, names...); err != nil {
		return nil, err
	}
	// The caller reports an invalid layout.
	derived, _ := k.derivedLayout()
	if kept, _ := runningLayout(k.Plan, k.partitions); maps.Equal(kept.Counts, derived.Counts) {
		return k.partitions, nil
	}
	unused, err := k.neverUsed(ctx, names)
	return func(topic string) int32 {
		if unused[topic] {
			return 0
		}
		return k.partitions(topic)
	}, err
}

// neverUsed reports which of the internal topics are missing from the inventory, and have never been written.
func (k *Manager) neverUsed(ctx context.Context, names []string) (map[string]bool, error) {
	has, err := k.readableInventory(ctx)
	if err != nil {
		return nil, err
	}
	unused := map[string]bool{}
	for _, name := range names {
		if slices.Contains(has.Names(), name) {
			continue
		}
		ends, err := k.endOffsets(ctx, name)
		if err != nil {
			return nil, err
		}
		unused[name] = len(ends) == 0 || slices.Max(ends) == 0
	}
	return unused, nil
}

func (k *Manager) repartitionTopics() (names []string) {
	for _, s := range k.Plan.Subs {
		for _, n := range s.Repartitions {
			names = append(names, k.Plan.RepartitionTopic(n))
		}
	}
	return names
}

// WillCreate reports whether a source topic is missing, and the job creates it when it starts. The sources must have been loaded.
func (k *Manager) WillCreate(topic string) bool {
	return slices.Contains(k.Captured, topic) && k.Catalog.Known(topic) == nil
}

// partitions returns the partition count of a topic that is in the catalog or will be created, or 0.
func (k *Manager) partitions(topic string) int32 {
	if k.WillCreate(topic) {
		return 1
	}
	if t := k.Catalog.Known(topic); t != nil {
		return t.Partitions
	}
	return 0
}

// checkCompactedSinks requires the output topics to be in the catalog.
func (k *Manager) checkCompactedSinks(l *Layout) []error {
	return l.Of(k.Plan).CheckCompactedSinks(func(topic string) bool {
		t := k.Catalog.Known(topic)
		return t != nil && t.Limits.Keyed
	})
}

// runningLayout returns the layout in which existing repartition topics keep their partition counts, so that the state downstream
// stays in place when a source grows. count returns 0 for a missing topic.
func runningLayout(p *graph.Plan, count func(topic string) int32) (*Layout, error) {
	return newLayout(p, count, keepAll(p, count))
}

func keepAll(p *graph.Plan, count func(topic string) int32) graph.KeptCount {
	return func(source *graph.Node, _ int32) int32 { return count(p.TopicOf(source)) }
}

// newLayout derives the task counts and repartition topic sizes from the partition counts of the source topics, and
// checks co-partitioning.
func newLayout(p *graph.Plan, count func(topic string) int32, kept graph.KeptCount) (*Layout, error) {
	l := &Layout{Tasks: make([]int32, len(p.Subs)), Counts: map[string]int32{}}
	for _, s := range p.Subs {
		for _, n := range s.Sources {
			if n.Kind == graph.Source && !n.ServesEdits() {
				l.Counts[n.Topic] = count(n.Topic)
			}
		}
	}
	lay := p.Layout(count).Keeping(kept)
	var errs []error
	for i, s := range p.Subs {
		if l.Tasks[i] = lay.Tasks(s); l.Tasks[i] == 0 {
			errs = append(errs, fmt.Errorf("sub-topology %d has no source with a known number of partitions; check that its "+
				"source topics exist (streamrun describe lists them)", i))
			continue
		}
		for _, n := range s.Sources {
			l.Counts[p.TopicOf(n)] = lay.Partitions(n)
		}
		errs = append(errs, lay.Copartitioned(s))
	}
	return l, errors.Join(errs...)
}
