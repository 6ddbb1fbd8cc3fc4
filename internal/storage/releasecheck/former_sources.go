package releasecheck

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// A history keeps the records of a source that a release has removed, or that a restore has replaced. A backfill cannot read those again.

// sourcesOf returns Topic.Sources for a history. It omits a store with a signature, whose sources can change only by a backfill.
func (c *comparer) sourcesOf(store *Change) (sources map[string]bool) {
	if store.Node.Signature != "" {
		return nil
	}
	if store.Action != Backfilled && !c.isNew(store) {
		sources = maps.Clone(c.storedEntry(store).Sources)
	}
	for _, n := range c.plan.RecordSources(store.Node) {
		if _, known := sources[n.Topic]; !known && !n.Matched {
			put(&sources, n.Topic, true)
		}
	}
	return sources
}

// checkFormerSources refuses to fill a store again without the records that it has from a topic.
func (c *comparer) checkFormerSources(store *Change) {
	included, present := c.storedEntry(store).Sources, c.plan.RecordSources(store.Node)
	for _, topic := range slices.Sorted(maps.Keys(included)) {
		isReadAgain := included[topic] && slices.ContainsFunc(present, func(n *graph.Node) bool { return n.Topic == topic })
		if !isReadAgain && !c.facts.Empty[store.Stored] && !c.dropped(store, topic) {
			c.refuseBackfill("%s would lose the records that it has from topic %s, which was removed or replaced", store.subject(), topic).
				Advise(NoBackfillRemedy, remedy.Declare.With(remedy.DroppedFieldCall.With(store.Name, topic)).For("to give them up"))
		}
	}
}
