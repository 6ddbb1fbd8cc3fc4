package streamtest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/stream"
)

// Restore simulates "streamrun savepoint take" followed by "streamrun restore". The app continues as top, which may be the current
// topology or its next version. opts are applied on top of the current options: [Partitions] changes the partition counts of topics.
// [Workers], [Clock] and [Seed] have no effect here.
//
// Uncommitted steps (see [CommitEvery]) leave records in flight in the savepoint, unless the restore needs a drained one. Skew
// between merged tasks is accepted and logged. If the restore is refused, the app stops with its state unchanged: see [Driver.Fails].
// Topologies with topic patterns are not supported.
func (d *Driver) Restore(top *stream.Topology, opts ...Option) {
	d.t.Helper()
	if d.stopped == nil {
		d.commitOnce()
	}
	r, err := d.planRestore(top, opts)
	if errors.Is(err, rows.ErrNotDrained) && d.stopped == nil {
		d.commit()
		r, err = d.planRestore(top, opts)
	}
	if err != nil {
		d.fail(fmt.Errorf("cannot restore the savepoint: %w", err))
		return
	}
	d.stop(nil)
	r.plan.SQL.SetLog(d.log)
	r.stored.EnableReductions(r.plan)
	r.apply()
	d.pending, d.bounded = 0, false
	d.crash(true)
}

// commitOnce commits the pending steps without processing the repartition records that become readable.
func (d *Driver) commitOnce() {
	d.t.Helper()
	for _, w := range d.workers {
		if _, err := w.commit(); err != nil {
			if err = d.retry(err); err != nil {
				d.fail(err)
			}
			d.commit()
			return
		}
	}
	if d.plan.HasDatabases() { // their changelogs are not copied
		d.commit()
	}
}

// A restore is the next state of a driver. Nothing changes until apply.
type restore struct {
	d      *Driver
	top    *stream.Topology
	opts   options
	plan   *graph.Plan
	layout *layout

	stored  *inventory.Inventory
	rows    rows.Restore
	records map[string][]rows.Record // by internal topic
	offsets map[topicPartition]committed

	positions map[topicPartition]repartition.Position // in the savepoint
}

func (d *Driver) planRestore(top *stream.Topology, opts []Option) (r *restore, err error) {
	r = &restore{d: d, top: top, opts: d.opts, records: map[string][]rows.Record{}, offsets: map[topicPartition]committed{}}
	r.opts.partitionOf, r.opts.missing = maps.Clone(d.opts.partitionOf), maps.Clone(d.opts.missing)
	for _, o := range opts {
		o(&r.opts)
	}
	for _, n := range d.plan.Globals { // they are read again, so no partition may disappear
		r.opts.partitionOf[n.Topic] = d.opts.topic(n.Topic).Partitions
	}
	if r.plan, err = hooks.PlanOf(top, d.plan.App); err != nil {
		return nil, fmt.Errorf("invalid topology:\n%w", err)
	}
	if len(r.plan.Patterns())+len(d.basePlan.Patterns()) > 0 {
		return nil, errors.New("the test driver cannot restore a topology that reads a topic pattern; " +
			"in this test, read the topics by name")
	}
	if err := errors.Join(r.opts.validate(), r.plan.Prepare(d.t.Context(), false)); err != nil {
		return nil, err
	}
	r.layout = newLayout(r.plan, &r.opts)
	if err := errors.Join(r.layout.copartitioned(), r.layout.sourcesExist()); err != nil {
		return nil, err
	}
	r.rows = rows.Restore{Plan: r.plan, Layout: r.layout.counts, Saved: map[string]rows.Saved{}}
	for _, step := range []func() error{r.saveOffsets, r.compare, r.convertOffsets, r.convertRecords} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func (r *restore) saveOffsets() error {
	r.positions = map[topicPartition]repartition.Position{}
	for at, c := range r.d.broker.committed {
		m, err := checkpoint.DecodeMeta(c.metadata)
		if err != nil {
			return err
		}
		if r.positions[at], err = repartition.ParsePosition(m.Order); err != nil {
			return err
		}
		r.rows.Offsets = append(r.rows.Offsets, checkpoint.Offset{Topic: at.topic, Partition: at.partition, Offset: c.offset, Meta: m})
	}
	return nil
}

// compare matches the saved topics with those of the next topology.
func (r *restore) compare() error {
	old := r.d.layout
	stored := cmp.Or(r.d.restored, inventory.New(old.plan, old.taskCounts(), nil))
	facts := releasecheck.Facts{Savepoint: true, Positions: r.rows.Offsets, Partitions: map[string]int32{}, Empty: map[string]bool{}}
	for _, n := range old.plan.Nodes {
		topic := old.savedTopic(n)
		if topic == "" {
			continue
		}
		r.records[topic] = r.save(n, topic)
		facts.Partitions[topic] = old.internal[topic].Partitions
		facts.Empty[topic] = !slices.ContainsFunc(r.records[topic], func(rec rows.Record) bool { return !rec.IsWatermark() })
	}
	comparison := releasecheck.Compare(r.plan, r.layout.taskCounts(), stored, facts)
	for _, c := range comparison.Changes {
		if c.Topic != "" && c.Stored != "" && c.Role != inventory.DatabaseLog {
			r.rows.Saved[c.Topic] = rows.Saved{Topic: stored.Topics[c.Stored], Partitions: c.FromPartitions, Migrate: c.Migrate, Erase: c.Erase}
		}
		if c.Action == releasecheck.Orphaned && c.Role == inventory.Repartition && !facts.Empty[c.Stored] {
			return fmt.Errorf("the job no longer has repartition %s, which has unprocessed records; %w", c.Name, rows.ErrNotDrained)
		}
	}
	r.stored = comparison.Restored(r.plan, nil)
	return comparison.Err()
}

func (l *layout) taskCounts() (counts []int32) {
	for _, sub := range l.plan.Subs {
		counts = append(counts, l.tasks(sub))
	}
	return counts
}

// savedTopic returns the topic of a store or repartition source, and "" for other nodes.
func (l *layout) savedTopic(n *graph.Node) string {
	switch n.Kind {
	case graph.Stateful:
		return l.plan.ChangelogTopic(n)
	case graph.RepartitionSource:
		return l.plan.RepartitionTopic(n)
	}
	return ""
}

// save returns what a savepoint holds of an internal topic: the open rows of a store, or the unread records of a repartition topic.
func (r *restore) save(n *graph.Node, topic string) (saved []rows.Record) {
	d := r.d
	for p := range d.layout.internal[topic].Partitions {
		log, latest := d.broker.log(topic, p), map[string]rows.Record{}
		for _, rec := range log.read(max(log.start, d.broker.committed[topicPartition{topic, p}].offset)) {
			record := rows.Record{Partition: p, Key: rec.Key, Value: rec.Value, Time: rec.Timestamp.UnixMilli(), Headers: rec.Headers}
			switch {
			case rec.Attrs.IsControl():
			case n.Kind == graph.RepartitionSource && r.positions[topicPartition{topic, p}].Processed(rec):
			case n.Kind == graph.RepartitionSource:
				saved = append(saved, record)
			default:
				latest[string(rec.Key)] = record
			}
		}
		closed := rows.Closed(d.plan, n, r.rows.Offsets, p)
		for _, key := range slices.Sorted(maps.Keys(latest)) {
			if row := latest[key]; row.Value != nil && !closed(row.Key, row.Value) {
				saved = append(saved, row)
			}
		}
	}
	return saved
}

func (r *restore) convertRecords() error {
	saved := r.records
	r.records = map[string][]rows.Record{}
	for _, topic := range slices.Sorted(maps.Keys(r.rows.Saved)) {
		c, err := r.rows.Converter(topic)
		if err != nil {
			return err
		}
		emit := func(rec rows.Record) error {
			r.records[topic] = append(r.records[topic], rec)
			return nil
		}
		for _, rec := range saved[topic] {
			if err := c.Convert(rec, emit); err != nil {
				return err
			}
		}
		if err := c.Finish(emit); err != nil {
			return err
		}
	}
	return nil
}

func (r *restore) convertOffsets() error {
	for _, sub := range r.plan.Subs {
		for _, source := range sub.Sources {
			topic, saved := r.plan.TopicOf(source), r.savedMetas(source)
			if len(saved) == 0 {
				continue
			}
			metas, skew, err := rows.Rescale(r.plan, source, saved, r.layout.topic(topic).Partitions)
			if err != nil {
				return err
			}
			if !skew.IsZero() {
				r.d.t.Logf("streamtest: merging the tasks that read %s accepts a watermark skew of %v", topic, skew)
			}
			if err := r.setOffsets(source, int32(len(saved)), metas); err != nil {
				return err
			}
		}
	}
	return nil
}

// savedMetas returns the event time of an input, by old partition. A new repartition topic continues that of the stores behind it.
func (r *restore) savedMetas(source *graph.Node) []checkpoint.Meta {
	old, topic := r.d.layout, r.plan.TopicOf(source)
	if source.Kind == graph.RepartitionSource && old.internal[topic] == nil {
		for _, n := range r.plan.SubOf(source).Stores {
			changelog := r.plan.ChangelogTopic(n)
			if saved, ok := r.rows.Saved[changelog]; ok {
				was := old.plan.Nodes[slices.IndexFunc(old.plan.Nodes, func(o *graph.Node) bool { return old.savedTopic(o) == changelog })]
				input, _, _ := old.plan.KeySource(was)
				topic, saved.CheckPlacement = old.plan.TopicOf(input), true
				r.rows.Saved[changelog] = saved
			}
		}
	}
	if old.internal[topic] == nil && old.source(topic) == nil {
		return nil
	}
	metas := slices.Repeat([]checkpoint.Meta{checkpoint.NoMeta}, int(old.topic(topic).Partitions))
	for _, o := range r.rows.Offsets {
		if o.Topic == topic {
			metas[o.Partition] = o.Meta
		}
	}
	return metas
}

// setOffsets decides where an input resumes. A source whose count changes must have been read to its end.
func (r *restore) setOffsets(source *graph.Node, from int32, metas []checkpoint.Meta) error {
	topic, to := r.plan.TopicOf(source), int32(len(metas))
	for p := range max(from, to) {
		at := topicPartition{topic, p}
		c, known := r.d.broker.committed[at]
		switch log := r.d.broker.topics[topic]; {
		case source.Kind == graph.RepartitionSource, log == nil, int(p) >= len(log.partitions):
			c.offset = 0
		case from == to && !known:
			continue
		case from == to:
		case known && len(log.partitions[p].read(c.offset)) > 0:
			return fmt.Errorf("topic %s has unread records; %w", topic, rows.ErrNotDrained)
		default:
			c.offset = log.partitions[p].end()
		}
		if p >= to {
			continue
		}
		var err error
		if c.metadata, err = metas[p].Encode(); err != nil {
			return err
		}
		r.offsets[at] = c
	}
	return nil
}

// apply replaces the internal topics and offsets. Other topics keep the records of removed partitions, so that tests can read them.
func (r *restore) apply() {
	d, b := r.d, r.d.broker
	for _, n := range d.plan.Nodes {
		delete(b.topics, d.layout.savedTopic(n))
	}
	d.top, d.opts, d.plan, d.basePlan = r.top, r.opts, r.plan, r.plan
	d.layout, d.restored = newLayout(d.plan, &d.opts), r.stored
	b.describe, b.committed = d.layout.topic, r.offsets
	for name, t := range b.topics {
		if described := d.layout.topic(name); described != nil {
			t.Topic = described
		}
		for len(t.partitions) < int(t.Partitions) {
			t.partitions = append(t.partitions, &partitionLog{open: map[*transaction]int64{}})
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(r.records)) {
		for _, rec := range r.records[topic] {
			b.append(b.log(topic, rec.Partition), &kgo.Record{
				Topic: topic, Partition: rec.Partition, Key: rec.Key, Value: rec.Value, Timestamp: time.UnixMilli(rec.Time), Headers: rec.Headers,
			}, nil)
		}
	}
}
