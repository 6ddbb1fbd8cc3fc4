package releasecheck

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// A release can roll only if an instance of the deployed one could still restart, and take over a task, after the new one has recorded
// itself and written rows. So whatever the comparison checks must be equal in both, also in a topic that is empty so far.

// compareWriters requires a stop if the deployed release would refuse the entry t. It ignores what that release has not recorded.
func (c *comparer) compareWriters(change *Change, t, stored inventory.Topic) {
	const reason = "%s: %v, so the deployed version could not use its data"
	differs := func(what any) { c.excludeDeployed(change, reason, change.subject(), what) }
	for _, part := range slices.Sorted(maps.Keys(t.Shapes)) {
		for _, d := range shape.Compare(stored.Shapes[part], t.Shapes[part]) {
			d.Path = shape.Join(part, d.Path)
			switch {
			case d.Change == shape.Aliased: // the group compares aliases
				c.stopFor(change, reason, change.subject(), d)
			case d.Loses(), d.Change == shape.Added, d.Change == shape.Returned:
				differs(d)
			}
		}
	}
	for _, part := range slices.Sorted(maps.Keys(t.KeyShapes)) {
		if slices.ContainsFunc(shape.Compare(stored.KeyShapes[part], t.KeyShapes[part]), isCertain) {
			differs("the key type has changed")
		}
	}
	switch {
	case t.Signature != stored.Signature:
		differs("it has another signature")
	case t.Stamp == nil || stored.Stamp == nil:
	case change.Node.IsProcessor() && !slices.Equal(variablesOf(t), variablesOf(stored)):
		differs("it has other state variables or timers")
	case !continues(t.Stamp, stored.Stamp):
		differs("it is computed in another way")
	}
}

// A stop is a reason for StopFirst.
type stop struct {
	reason      string
	statement   *statement // whose topic differs; may be nil
	isExclusive bool       // see Comparison.Exclusive
}

func (c *comparer) stopFirst(format string, args ...any) {
	c.stops = append(c.stops, stop{reason: fmt.Sprintf(format, args...)})
}

// stopFor is stopFirst for a difference in an internal topic.
func (c *comparer) stopFor(topic *Change, format string, args ...any) {
	c.stops = append(c.stops, stop{reason: fmt.Sprintf(format, args...), statement: topic.statement})
}

// excludeDeployed is stopFor for a difference that the consumer group would accept.
func (c *comparer) excludeDeployed(topic *Change, format string, args ...any) {
	c.stops = append(c.stops, stop{reason: fmt.Sprintf(format, args...), statement: topic.statement, isExclusive: true})
}

// reportStops sets Reasons and Exclusive. A restore stops the application in any case.
func (c *comparer) reportStops() {
	if c.facts.Savepoint {
		return
	}
	for _, s := range c.stops {
		c.Reasons = appendOnce(c.Reasons, s.reason)
		if s.isExclusive {
			c.Exclusive = appendOnce(c.Exclusive, s.reason)
		}
	}
}

func isCertain(d shape.Difference) bool { return d.Change != shape.Uncertain }

// compareFilledSinks requires a stop if a backfilled sink is removed. The deployed release would find its backfill due again.
func (c *comparer) compareFilledSinks() {
	if c.stored.Outline == nil {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(c.stored.Outline.Sinks)) {
		if _, stays := c.Next.Outline.Sink(key); !stays && c.stored.Outline.Sinks[key] > 0 {
			c.stopFirst("the backfilled sink %s is removed", key)
		}
	}
}
