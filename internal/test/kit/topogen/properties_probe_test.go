package topogen

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/model/batch"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/streamtest"
)

// A probe is a job with one generated operator between its sources and its sink. It shows what that operator does by running it on
// variations of one input, and needs no model.
type probe struct {
	Case
	t    *testing.T
	plan *graph.Plan
	sink *graph.Node
	base observation // of the generated input, without a watermark
}

// An observation is the output of one run of a probe.
type observation struct {
	steps   [][]batch.Record // by input record
	fired   []batch.Record   // when the watermark passed all records afterwards
	delayed bool             // some output needed the wall clock to advance
}

var sourceOps = map[batch.Kind]batch.Op{batch.KindStream: batch.Stream, batch.KindTable: batch.Table, batch.KindGlobal: batch.Global}

func newProbe(t *testing.T, op batch.Op, seed uint64) *probe {
	g := &generator{rng: rand.New(rand.NewPCG(seed, 3)), records: 24, keys: 3}
	g.Partitions, g.Ending, g.Seed = 1, batch.Bounded, seed
	n, kinds := g.randomNode(op), op.Inputs()
	if (op == batch.Aggregate || slices.Contains(batch.Windows, n.Window())) && g.oneIn(3) { // a cogroup
		kinds = append(kinds, batch.KindStream)
	}
	for i, kind := range kinds {
		g.Nodes = append(g.Nodes, batch.Node{Op: sourceOps[kind], A: week}) // with this bound, no record moves the watermark past another
		n.In = append(n.In, i)
		g.addRecords(i)
	}
	g.Nodes = append(g.Nodes, n)
	g.rng.Shuffle(len(g.Records), func(i, j int) { g.Records[i], g.Records[j] = g.Records[j], g.Records[i] })

	plan, err := hooks.PlanOf(g.Final().Topology(), "")
	require.NoError(t, err)
	p := &probe{Case: g.Case, t: t, plan: plan, sink: plan.Nodes[len(plan.Nodes)-1]}
	p.base = p.run(p.Records, false)
	return p
}

// run commits each record on its own. If behind is set, the watermark has passed all of them from the start.
func (p *probe) run(input []batch.Input, behind bool) (o observation) {
	d := streamtest.New(p.t, p.Final().Topology(), options(p.Case)...)
	received := func() (list []batch.Record) {
		for _, r := range d.ReceivedBytes(SinkTopic(len(p.Nodes) - 1)) {
			decoded, err := Decode(r.Key, r.Value, r.Time)
			require.NoError(p.t, err)
			list = append(list, decoded)
		}
		return list
	}
	if behind {
		d.Advance(time.UnixMilli(week))
	}
	for _, in := range input {
		var value []byte
		if !in.Deleted {
			value, _ = serde.Int64.Append(nil, in.Value())
		}
		d.SendBytes(Topic(in.Source), 0, []byte(in.Key), value, time.UnixMilli(in.Time))
		atOnce := received()
		d.Sleep(2 * RetryWait)
		later := received()
		o.steps = append(o.steps, slices.Concat(atOnce, later))
		o.delayed = o.delayed || len(later) > 0
	}
	d.Advance(time.UnixMilli(2 * week))
	o.fired = received()
	return o
}

// without runs the probe without some of its records.
func (p *probe) without(omit func(batch.Input) bool) observation {
	return p.run(slices.DeleteFunc(slices.Clone(p.Records), omit), false)
}

// operators returns all nodes that the output depends on.
func (p *probe) operators() []*graph.Node {
	nodes := p.plan.Upstream(p.sink)
	for _, n := range nodes {
		if n.LateOf != nil {
			nodes = append(nodes, n.LateOf)
		}
	}
	return nodes
}

// path returns the nodes that the records of a source can pass, upstream first. It is empty for a source that is only looked up.
func (p *probe) path(source int) (path []*graph.Node) {
	for _, n := range p.plan.Nodes {
		senders := n.Parents
		if n.Kind == graph.RepartitionSource {
			senders = []*graph.Node{n.Twin}
		} else if n.Properties().Input == graph.Lookup {
			senders = senders[:1]
		}
		receives := slices.ContainsFunc(senders, func(up *graph.Node) bool { return slices.Contains(path, up) })
		if (n.Topic == Topic(source) || receives) && slices.Contains(p.operators(), n) {
			path = append(path, n)
		}
	}
	if !slices.Contains(path, p.sink) {
		return nil
	}
	return path
}

func (o observation) all() []batch.Record { return append(slices.Concat(o.steps...), o.fired...) }

// rows returns the last value of each key before the watermark advanced.
func (o observation) rows() map[string]int64 {
	rows := map[string]int64{}
	for _, r := range slices.Concat(o.steps...) {
		rows[r.Key] = r.Value
		if r.Deleted {
			delete(rows, r.Key)
		}
	}
	return rows
}

func withoutTombstones(list []batch.Record) []batch.Record {
	return slices.DeleteFunc(slices.Clone(list), func(r batch.Record) bool { return r.Deleted })
}

// asOutput returns an input record as it would reach the sink unchanged.
func asOutput(in batch.Input) batch.Record {
	r := batch.Record{Key: in.Key, Time: in.Time, Deleted: in.Deleted}
	if !in.Deleted {
		r.Value = in.Value()
	}
	return r
}
