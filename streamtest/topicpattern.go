package streamtest

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// subscribeIfMatched adds a new topic to the plan if it matches a source pattern. As in production, the workers commit
// and restart.
func (d *Driver) subscribeIfMatched(topic string) {
	d.t.Helper()
	by := slices.IndexFunc(d.basePlan.Patterns(), func(n *graph.Node) bool { return n.Pattern.Matches(topic) })
	if by < 0 || d.stopped != nil || d.layout.reads(topic) || d.opts.missing[topic] {
		return
	}
	d.commit()
	if d.stopped != nil {
		return
	}
	id := d.basePlan.Patterns()[by].ID
	d.matched[id] = append(d.matched[id], topic)
	slices.Sort(d.matched[id])
	plan := d.basePlan.Expand(d.matched)
	plan.KeepPartitionCounts(func(topic string) int32 {
		if t := d.layout.internal[topic]; t != nil {
			return t.Partitions
		}
		return 0
	})
	next := newLayout(plan, &d.opts)
	d.requireCompatible(topic, next)
	d.stop(nil)
	d.plan, d.layout, d.broker.describe = plan, next, next.topic
	for name, t := range d.broker.topics {
		if t.Topic.Partitions == 0 { // an empty placeholder from before any topic matched
			delete(d.broker.topics, name)
		}
	}
	if err := d.start(len(d.workers)); err != nil {
		d.fail(err)
		return
	}
	d.applyTimeOverrides()
	d.runUntilIdle(true)
}

// requireCompatible fails the test if the app would reject a matched topic because of its partition count.
func (d *Driver) requireCompatible(topic string, next *layout) {
	d.t.Helper()
	err := next.copartitioned()
	for i, s := range d.plan.Subs {
		had, has := d.layout.tasks(s), next.tasks(next.plan.Subs[i])
		if had > 0 && had != has && len(s.Stores) > 0 || err != nil {
			d.t.Fatalf("streamtest: topic %s matches a source pattern but has an incompatible partition count, %d: the "+
				"sub-topology has %d tasks; see Partitions", topic, next.topic(topic).Partitions, had)
		}
	}
}
