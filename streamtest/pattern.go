package streamtest

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// match takes up a topic that is first written to, if a pattern of the topology matches it, as the app does while it runs:
// the workers commit, and start again with one topic more.
func (d *Driver) match(topic string) {
	d.t.Helper()
	by := slices.IndexFunc(d.described.Patterns(), func(n *graph.Node) bool { return n.Pattern.Matches(topic) })
	if by < 0 || d.stopped != nil || d.layout.reads(topic) || d.opts.missing[topic] {
		return
	}
	d.commit()
	if d.stopped != nil {
		return
	}
	id := d.described.Patterns()[by].ID
	d.matched[id] = append(d.matched[id], topic)
	slices.Sort(d.matched[id])
	plan := d.described.Expand(d.matched)
	plan.Keep(func(topic string) int32 {
		if t := d.layout.inner[topic]; t != nil {
			return t.Partitions
		}
		return 0
	})
	next := newLayout(plan, &d.opts)
	d.mustFit(topic, next)
	d.stop(nil)
	d.plan, d.layout, d.broker.describe = plan, next, next.topic
	for name, t := range d.broker.topics {
		if t.Topic.Partitions == 0 { // no topic had matched, and so nobody wrote it
			delete(d.broker.topics, name)
		}
	}
	if err := d.start(len(d.workers)); err != nil {
		d.fail(err)
		return
	}
	d.urge()
	d.settle(true)
}

// mustFit fails the test if the app would refuse a topic for its number of partitions.
func (d *Driver) mustFit(topic string, next *layout) {
	d.t.Helper()
	err := next.copartitioned()
	for i, s := range d.plan.Subs {
		had, has := d.layout.tasks(s), next.tasks(next.plan.Subs[i])
		if had > 0 && had != has && len(s.Stores) > 0 || err != nil {
			d.t.Fatalf("streamtest: the app refuses topic %s, which a pattern matches, for its number of partitions, %d: what follows the pattern "+
				"has %d tasks; see Partitions", topic, next.topic(topic).Partitions, had)
		}
	}
}
