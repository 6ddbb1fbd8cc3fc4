package topics

import (
	"cmp"
	"context"
	"strings"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// A restore serves two purposes that treat a grown source differently. To add tasks, the operator stops the job, adds partitions and
// restores, and expects the repartition topics to grow too. A rollback or migration must instead keep the counts that the job runs with.
// The inventory tells the two apart, because it records how many tasks write each repartition topic: a restore resizes a topic only
// for a number of writers with which the job has not run.

// RestoredLayout returns the layout that a restore of a savepoint gives the application, for the current source topics.
func (k *Manager) RestoredLayout(ctx context.Context, m *savepoint.Manifest) (*Layout, error) {
	if err := k.loadSources(ctx); err != nil {
		return nil, err
	}
	if err := k.Catalog.Load(ctx, k.repartitionTopics()...); err != nil {
		return nil, err
	}
	has, err := k.readableInventory(ctx)
	if err != nil {
		return nil, err
	}
	if m.Handover != nil {
		return handoverLayout(k.Plan, savedDeployment(k.Plan, m), k.deployment(has))
	}
	return restoredLayout(k.Plan, savedDeployment(k.Plan, m), k.deployment(has))
}

// handoverLayout sizes the repartition topics for the sources as they were at the cut. A handover lacks the rows that later growth would
// move.
func handoverLayout(p *graph.Plan, saved, target deployment) (*Layout, error) {
	atCut := target
	atCut.partitions = func(topic string) int32 { return cmp.Or(saved.partitions(topic), target.partitions(topic)) }
	planned, err := restoredLayout(p, saved, atCut)
	if err != nil {
		return nil, err
	}
	return newLayout(p, target.partitions, func(source *graph.Node, _ int32) int32 { return planned.Partitions(p.TopicOf(source)) })
}

// SavedLayout is like Manager.RestoredLayout, for sources that are as the savepoint describes them.
func SavedLayout(p *graph.Plan, m *savepoint.Manifest) (*Layout, error) {
	saved := savedDeployment(p, m)
	return restoredLayout(p, saved, saved)
}

func restoredLayout(p *graph.Plan, saved, target deployment) (*Layout, error) {
	return newLayout(p, target.partitions, func(source *graph.Node, writers int32) int32 {
		count := saved.partitions(saved.storedName(p.TopicOf(source)))
		keptSince := target.writers(source) == writers && target.readers(source) != writers
		if count == 0 || saved.writers(source) == writers || keptSince {
			return count
		}
		return writers
	})
}

// A deployment describes how an application last ran, according to Kafka or to a savepoint.
type deployment struct {
	plan       *graph.Plan
	app        string                   // differs from that of the plan if a savepoint is restored under another ID
	inventory  *inventory.Inventory     // may be nil
	partitions func(topic string) int32 // 0 for a missing topic
}

func (k *Manager) deployment(has *inventory.Inventory) deployment {
	return deployment{plan: k.Plan, app: k.Plan.App, inventory: has, partitions: k.partitions}
}

func savedDeployment(p *graph.Plan, m *savepoint.Manifest) deployment {
	return deployment{plan: p, app: m.App, inventory: m.Inventory, partitions: func(topic string) int32 {
		t, _ := m.Topic(topic)
		return t.Partitions()
	}}
}

// writers returns the number of tasks that wrote the topic of a repartition source, or 0 if it is unknown.
func (d deployment) writers(source *graph.Node) int32 { return d.entry(d.plan.TopicOf(source)).Writers }

// readers returns the number of tasks that read the topic of a repartition source. It prefers the entry of one of their stores, which
// outlasts an interrupted restore that has deleted the topic.
func (d deployment) readers(source *graph.Node) int32 {
	for _, store := range d.plan.SubOf(source).Stores {
		if tasks := d.entry(d.plan.ChangelogTopic(store)).Partitions; tasks > 0 {
			return tasks
		}
	}
	return d.partitions(d.storedName(d.plan.TopicOf(source)))
}

func (d deployment) entry(topic string) inventory.Topic {
	if d.inventory == nil {
		return inventory.Topic{}
	}
	return d.inventory.Topics[d.storedName(topic)]
}

// storedName returns the name that an internal topic of the plan has in the deployment.
func (d deployment) storedName(topic string) string {
	return d.app + strings.TrimPrefix(topic, d.plan.App)
}
