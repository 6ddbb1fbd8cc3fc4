package rescale

import (
	"errors"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/streamtest"
)

func nodeNamed(p *graph.Plan, kind graph.Kind, name string) *graph.Node {
	return p.Nodes[slices.IndexFunc(p.Nodes, func(n *graph.Node) bool { return n.Kind == kind && n.Name == name })]
}

// restoreOf describes a restore of a plan's own state, in which all topics change from one partition count to another.
func restoreOf(p *graph.Plan, from, to int32) *rows.Restore {
	r := &rows.Restore{Plan: p, Layout: p.Layout(func(string) int32 { return to }), Saved: map[string]rows.Saved{}}
	for name, topic := range inventory.Of(p, slices.Repeat([]int32{from}, len(p.Subs))) {
		r.Saved[name] = rows.Saved{Topic: topic, Partitions: from}
	}
	return r
}

func convert(r *rows.Restore, topic string, records ...rows.Record) (out []rows.Record, err error) {
	c, err := r.Converter(topic)
	if err != nil {
		return nil, err
	}
	emit := func(rec rows.Record) error {
		out = append(out, rec)
		return nil
	}
	for _, rec := range records {
		if err := c.Convert(rec, emit); err != nil {
			return nil, err
		}
	}
	return out, c.Finish(emit)
}

func changelogOf(d *streamtest.Driver, topic string) (records []rows.Record) {
	for _, r := range d.ReceivedBytes(topic) {
		if !r.Deleted {
			records = append(records, rows.Record{Partition: r.Origin.Partition, Key: r.Key, Value: r.Value, Headers: r.Headers})
		}
	}
	return records
}

func TestRescaleOfEventTime(t *testing.T) {
	saved := []checkpoint.Meta{
		{Partition: 110, Task: 100, Fired: 100, Frontiers: []checkpoint.Frontier{{Store: 1, Closed: 80, Target: 80}}},
		{Partition: 2100, Task: 2100, Fired: 2000, Frontiers: []checkpoint.Frontier{{Store: 1, Closed: 1980, Target: 1980}, {Store: 2}}},
	}
	rescale := func(k keying, scenario string, count int32) ([]checkpoint.Meta, rows.Skew, error) {
		p := planOf(t, build(k, scenariosNamed(scenario)))
		return rows.Rescale(p, nodeNamed(p, graph.Source, "a"), saved, count)
	}
	metas, skew, err := rescale(keyings[0], "tumbling", 4)
	require.NoError(t, err)
	require.Equal(t, slices.Concat(saved, saved), metas)
	require.True(t, skew.IsZero())

	merged := checkpoint.Meta{Partition: 110, Task: 2100, Fired: 100, Frontiers: saved[0].Frontiers}
	metas, skew, err = rescale(keyings[2], "tumbling", 4) // a custom partitioner may move any key anywhere
	require.NoError(t, err)
	require.Equal(t, slices.Repeat([]checkpoint.Meta{merged}, 4), metas)
	require.Equal(t, "2s, from 1970-01-01T00:00:00.100Z to 1970-01-01T00:00:02.100Z", skew.String())

	metas, skew, err = rescale(keyings[0], "aggregate", 3) // nothing closes by time
	require.NoError(t, err)
	require.Equal(t, int64(100), metas[2].Task)
	require.True(t, skew.IsZero())

	saved[0] = checkpoint.NoMeta
	metas, skew, err = rescale(keyings[0], "tumbling", 1)
	require.NoError(t, err)
	require.Equal(t, []checkpoint.Meta{{Partition: eventtime.None, Task: 2100, Fired: eventtime.None}}, metas)
	require.Contains(t, skew.String(), "a task without a watermark")

	saved[1].Stores = []checkpoint.StoreProgress{{Store: "tumbling"}}
	_, _, err = rescale(keyings[0], "tumbling", 4)
	require.ErrorIs(t, err, rows.ErrNotDrained)
	metas, _, err = rescale(keyings[0], "tumbling", 2)
	require.NoError(t, err)
	require.Equal(t, saved, metas)
}

func TestCapWatermarkLowersEachStoreByItsLag(t *testing.T) {
	p := planOf(t, build(keyings[0], scenariosNamed("chained")))
	source, poisoned := nodeNamed(p, graph.Source, "a"), rows.AtWatermark(1<<50)
	for _, name := range []string{"chained-first", "chained"} {
		hash := fnv.New64a()
		hash.Write([]byte(name))
		poisoned.Frontiers = append(poisoned.Frontiers, checkpoint.Frontier{Store: hash.Sum64(), Closed: 1 << 49, Target: 1 << 49})
	}
	m, err := rows.CapWatermark(p, source, poisoned, 1000)
	require.NoError(t, err)
	require.Equal(t, []int64{1000, 1000, 1000}, []int64{m.Partition, m.Task, m.Fired})
	require.Len(t, m.Frontiers, 2)
	for name, want := range map[string]int64{"chained-first": 1000, "chained": 1000 - windowdef.Fixed(tumbling).GraceMs()} {
		committed := []checkpoint.Offset{{Topic: "a", Meta: m}}
		require.Equal(t, want, task.CommittedProgress(committed, p.SubOf(source), nodeNamed(p, graph.Stateful, name)).Closed, name)
	}
	same, err := rows.CapWatermark(p, source, m, 5000)
	require.NoError(t, err)
	require.Equal(t, m, same)
}

func TestRecordsInFlight(t *testing.T) {
	const topic = "job-moved-a-repartition"
	p := planOf(t, build(keyings[3], scenariosNamed("tumbling", "foreign")))
	key := []byte("key")
	mark := rows.Record{Partition: 1, Value: []byte{1}, Headers: []kgo.RecordHeader{{Key: flow.ControlHeader}}}
	data := rows.Record{Partition: flow.Murmur2.Place(key, 2), Key: key, Time: 7, Headers: []kgo.RecordHeader{{Key: flow.CarriedHeader}}}
	keyless := data
	keyless.Key, keyless.Partition = nil, 1

	out, err := convert(restoreOf(p, 2, 2), topic, data, mark, keyless)
	require.NoError(t, err)
	require.Equal(t, []rows.Record{data, mark, keyless}, out)

	moved := data
	moved.Partition = flow.Murmur2.Place(key, 14)
	out, err = convert(restoreOf(p, 2, 14), topic, data, mark, keyless)
	require.NoError(t, err)
	require.Equal(t, []rows.Record{moved, keyless}, out)

	capped, otherWriters := restoreOf(p, 2, 2), restoreOf(p, 2, 2)
	capped.Capped, otherWriters.Saved[topic] = true, rows.Saved{Topic: inventory.Topic{Writers: 3}, Partitions: 2}
	for _, r := range []*rows.Restore{capped, otherWriters, restoreOf(p, 2, 3)} {
		out, err = convert(r, topic, mark)
		require.NoError(t, err)
		require.Empty(t, out)
	}
	for _, r := range []*rows.Restore{capped, restoreOf(p, 2, 3)} {
		_, err = convert(r, topic, data)
		require.ErrorIs(t, err, rows.ErrNotDrained)
	}
	_, err = convert(restoreOf(p, 2, 4), "job-foreign-answers-repartition", data)
	require.ErrorIs(t, err, rows.ErrNotDrained)
}

// A subscription names the task of its left row, so it must look as if the job had always run with the new count.
func TestSubscriptionsNameTheNewLeftTask(t *testing.T) {
	const topic = "job-foreign-subscribers-changelog"
	k, s := keyings[0], scenariosNamed("foreign")
	for id := range 6 {
		subscription := func(partitions int) []rows.Record {
			d := streamtest.New(t, build(k, s), streamtest.Partitions(partitions))
			d.Send(k.source("a"), accountOf(id), payment{ID: 1, Cents: int64(id)}, at(0))
			return changelogOf(d, topic)
		}
		out, err := convert(restoreOf(planOf(t, build(k, s)), 2, 5), topic, subscription(2)...)
		require.NoError(t, err)
		require.Len(t, out, 1)
		require.Equal(t, subscription(5), out)
	}
}

// Every record of every internal topic must become, byte for byte, what the new release would have written.
func TestMigratedRecordsEqualNewOnes(t *testing.T) {
	tr := trial{keying: keyings[3], scenarios: scenarios, events: generate(9, 60, 5, 3), counts: []int{1}}
	native := tr.start(t)
	tr.send(native, tr.events)
	migrating(t, &tr)
	old, p := tr.start(t), planOf(t, tr.topology(1))
	tr.send(old, tr.events)
	r := restoreOf(p, 1, 1)
	for _, n := range p.Nodes {
		topic := p.ChangelogTopic(n)
		if n.Kind == graph.RepartitionSource {
			topic = p.RepartitionTopic(n)
		} else if n.Kind != graph.Stateful {
			continue
		}
		r.Saved[topic] = rows.Saved{Topic: r.Saved[topic].Topic, Partitions: 1, Migrate: n.Migrations}
		out, err := convert(r, topic, changelogOf(old, topic)...)
		require.NoError(t, err)
		require.NotEmpty(t, out, topic)
		require.Equal(t, changelogOf(native, topic), out, topic)
	}
}

func TestMisplacedSourceRecords(t *testing.T) {
	for _, k := range keyings[:3] {
		d, p := streamtest.New(t, build(k, nil), streamtest.Partitions(5)), planOf(t, build(k, nil))
		for id := range 10 {
			d.Send(k.source("a"), accountOf(id), payment{}, at(0))
		}
		source := nodeNamed(p, graph.Source, "a")
		for _, r := range d.ReceivedBytes("a") {
			for partition := range int32(5) {
				misplaced, err := rows.Misplaced(source, &kgo.Record{Partition: partition, Key: r.Key}, 5)
				require.NoError(t, err)
				require.Equal(t, partition != r.Origin.Partition, misplaced, k.name)
			}
		}
		misplaced, err := rows.Misplaced(source, &kgo.Record{Partition: 3}, 5)
		require.NoError(t, err)
		require.False(t, misplaced, "a record without a key")
		_, err = rows.Misplaced(source, &kgo.Record{Key: []byte("{")}, 5)
		require.Equal(t, k.custom, err != nil, "only a custom partitioner decodes the key")
	}
}

func TestDroppedVariablesAreLeftOut(t *testing.T) {
	const topic = "job-buffer-changelog"
	d := streamtest.New(t, flushing(false))
	d.Send(keyings[0].source("a"), accountOf(7), payment{}, at(0))
	r := restoreOf(planOf(t, flushing(false)), 1, 2)
	r.Drop = []string{"buffer:pending"}
	out, err := convert(r, topic, changelogOf(d, topic)...)
	require.NoError(t, err)
	require.Len(t, out, 2)
	for partition, rec := range out {
		require.Equal(t, int32(partition), rec.Partition)
		require.Equal(t, "flush\x00\x00", string(rec.Key))
	}

	sameCount := restoreOf(r.Plan, 1, 1)
	sameCount.Drop = r.Drop
	c, err := sameCount.Converter(topic)
	require.NoError(t, err)
	require.False(t, c.IsVerbatim())
}

// A restore does not write the rows of a verbatim converter, so any conversion that IsVerbatim overlooks would be skipped.
func TestVerbatimConvertersChangeNoRow(t *testing.T) {
	eachKeying(t, func(t *testing.T, tr trial) {
		tr.counts = []int{2}
		d, p := tr.start(t), planOf(t, tr.topology(0))
		tr.send(d, tr.events)
		var verbatim, stores int
		for _, grown := range []string{"", "a", "b"} {
			r := restoreOf(p, 2, 2)
			r.Layout = p.Layout(func(topic string) int32 {
				if topic == grown {
					return 4
				}
				return 2
			})
			for _, n := range p.Nodes {
				if n.Kind != graph.Stateful {
					continue
				}
				topic := p.ChangelogTopic(n)
				c, err := r.Converter(topic)
				require.NoError(t, err)
				if stores++; !c.IsVerbatim() {
					require.NotEmpty(t, grown, "store %s does not change", n.Name)
					continue
				}
				verbatim++
				saved := changelogOf(d, topic)
				out, err := convert(r, topic, saved...)
				require.NoError(t, err)
				require.Equal(t, saved, out, "store %s", n.Name)
			}
		}
		require.Less(t, verbatim, stores)
	})
}

// Conversion recovers panics, and would report one as a *flow.PanicError.
func TestCorruptRowsNeverPanic(t *testing.T) {
	tr := trial{keying: keyings[0], scenarios: scenarios, events: generate(8, 20, 3, 0), counts: []int{1}}
	d, p, rng := tr.start(t), planOf(t, tr.topology(0)), rand.New(rand.NewPCG(8, 0))
	tr.send(d, tr.events)
	corrupt := func(b []byte) []byte {
		if b = slices.Clone(b); len(b) > 0 && rng.IntN(2) == 0 {
			b[rng.IntN(len(b))] = byte(rng.Uint32())
			return b
		}
		return b[:rng.IntN(len(b)+1)]
	}
	r := restoreOf(p, 1, 2)
	for _, n := range p.Nodes {
		if n.Kind != graph.Stateful {
			continue
		}
		topic := p.ChangelogTopic(n)
		exporter, records := rows.NewExporter(n, r.Saved[topic].Topic, io.Discard), changelogOf(d, topic)
		for i := 0; i < 100 && len(records) > 0; i++ {
			rec := records[rng.IntN(len(records))]
			if i%3 == 0 {
				rec.Key = corrupt(rec.Key)
			} else {
				rec.Value = corrupt(rec.Value)
			}
			rows.Closed(p, n, []checkpoint.Offset{{Topic: "a", Meta: rows.AtWatermark(startMs)}}, 0)(rec.Key, rec.Value)
			_, err := convert(r, topic, rec)
			require.NotErrorAs(t, errors.Join(err, exporter.Write(rec)), new(*flow.PanicError), "store %s", n.Name)
		}
	}
}
