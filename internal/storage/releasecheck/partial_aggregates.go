package releasecheck

import (
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/storage/inventory"
)

// comparePartials judges the partial aggregates in all repartition topics. It must follow the comparison of the stores.
func (c *comparer) comparePartials() {
	for i := range c.Changes {
		topic := &c.Changes[i]
		t, stored := c.Next.Topics[topic.Topic], c.stored.Topics[topic.Stored].Partials
		if t.Partials == nil || stored == nil { // a topic without that record holds none
			continue
		}
		written := slices.Clone(t.Partials.Written)
		if len(written) > 0 && !slices.Contains(stored.Merged, written[0]) {
			c.excludeDeployed(topic, "%s now has partial aggregates, which the deployed version could not merge", topic.subject())
		}
		for _, definition := range stored.Written {
			name, _, _ := strings.Cut(definition, " ")
			switch {
			case slices.Contains(t.Partials.Merged, definition) && c.continuesRows(name):
				written = append(written, definition)
			case !slices.Contains(c.drops, name) || c.storeNamed(name) != nil: // otherwise its reader discards them
				c.requireDrained(topic, name)
			}
		}
		t.Partials = &inventory.Partials{Written: slices.Compact(slices.Sorted(slices.Values(written))), Merged: t.Partials.Merged}
		c.Next.Topics[topic.Topic] = t
	}
}

// storeNamed returns the change of a store of the topology by its stored name, or nil.
func (c *comparer) storeNamed(name string) *Change {
	for i, change := range c.Changes {
		if change.Role == inventory.Changelog && change.Node != nil && change.Node.Name == name {
			return &c.Changes[i]
		}
	}
	return nil
}

// continuesRows reports whether a store reads the rows of the deployed release as they are. If it has none, nothing has checked that.
func (c *comparer) continuesRows(name string) bool {
	store := c.storeNamed(name)
	if !c.facts.Empty[store.Stored] {
		return len(store.Migrate) == 0
	}
	t, stored := c.Next.Topics[store.Topic], c.stored.Topics[store.Stored]
	return reflect.DeepEqual(t.Shapes, stored.Shapes) && stored.Stamp != nil && continues(t.Stamp, stored.Stamp)
}

// requireDrained refuses to leave partial aggregates for a store in a topic. A deployment or a backfill drains the topic itself.
func (c *comparer) requireDrained(topic *Change, store string) {
	c.excludeDeployed(topic, "%s has partial aggregates of %s, which this version cannot merge", topic.subject(), store)
	topic.MustDrain = true
	const problem = "%s has unprocessed records, and this version cannot merge the partial aggregates of %s among them"
	owner := &Change{Name: store, statement: c.statements.byPart[store]}
	switch {
	case !c.facts.Unprocessed[topic.Stored] || c.BackfillDrains():
		topic.note("must be drained")
	case c.facts.Savepoint:
		topic.refuse(problem, topic.subject(), owner.subject()).Advise(drainedSavepointRemedy)
	default:
		topic.refuse(problem, topic.subject(), owner.subject()).Advise(drainRemedy)
	}
}
