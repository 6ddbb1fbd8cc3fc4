package topogen

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/test/kit/model/batch"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

// probesPerOp is enough for each variant of an operator to show each of its effects.
const probesPerOp = 24

// unprobed gives the reason for each operation that no probe contains.
var unprobed = map[string]string{
	"pattern":        "a source with several topics",
	"into":           "a sink that needs a database",
	"edits":          "only streamrun writes its topic",
	"edit-conflicts": "only receives edits",
	"copy":           "exists only in a side run",
	"omitted":        "does not run",
	"store":          "has neither input nor output",
}

// The table of operations can be wrong in two ways. An operator that does more than it declares gets wrong results from the planner, so
// every probe must stay within the declaration. One that does less holds back watermarks, or is refused, for nothing, so some probe
// must show each declared effect.
func TestDeclaredPropertiesMatchBehavior(t *testing.T) {
	shown, probed := evidence{}, map[*graph.Operation]bool{}
	for _, op := range Ops {
		if op.Inputs() == nil || op == batch.Cut {
			continue
		}
		for i := range uint64(max(probesPerOp, tier.Cases(0)/len(Ops))) {
			t.Run(fmt.Sprint(op, "-", *firstSeed+i), func(t *testing.T) {
				p := newProbe(t, op, *firstSeed+i)
				for _, n := range p.plan.Nodes {
					probed[n.Op] = true
				}
				p.checkWatermark(shown)
				p.checkCalls(shown)
				p.checkState()
				p.checkDescription()
				p.checkTableInputs()
				for source := range len(p.Nodes) - 1 {
					p.checkOutput(source)
					p.checkTombstones(source, shown)
					p.checkValues(source)
				}
			})
		}
	}
	for claim, isShown := range shown {
		assert.True(t, isShown, "no probe shows that %s", claim)
	}
	for _, op := range graph.Operations() {
		_, isExcused := unprobed[op.Name]
		assert.True(t, probed[op] != isExcused, "operation %s must either be generated or have a reason in unprobed", op)
	}
}

// evidence records, for each declared effect, whether any probe has shown it.
type evidence map[string]bool

func (e evidence) add(n *graph.Node, property string, declared any, isShown bool) {
	claim := fmt.Sprintf("%s has %s %q", n.Op, property, declared)
	e[claim] = e[claim] || isShown
}

// watermarkRanks orders the uses of the watermark by their effects. No generated processor without timers reads the watermark.
var watermarkRanks = map[graph.WatermarkUse]int{graph.Untimed: 0, graph.Exposes: 0, graph.Expires: 1, graph.Judges: 2, graph.Fires: 3}

func (p *probe) checkWatermark(shown evidence) {
	behind, observed := p.run(p.Records, true), graph.Untimed
	switch {
	case len(withoutTombstones(p.base.fired)) > 0:
		observed = graph.Fires
	case !slices.Equal(withoutTombstones(p.base.all()), withoutTombstones(behind.all())):
		observed = graph.Judges
	case len(p.base.fired) > 0, !slices.Equal(p.base.all(), behind.all()):
		observed = graph.Expires
	}
	rank := func(n *graph.Node) int { return watermarkRanks[n.Properties().Watermark] }
	n := slices.MaxFunc(p.operators(), func(a, b *graph.Node) int { return cmp.Compare(rank(a), rank(b)) })
	require.LessOrEqual(p.t, watermarkRanks[observed], rank(n), "the watermark use is %q, which no operator declares: %#v", observed, p.Case)
	shown.add(n, "the watermark use", n.Properties().Watermark, watermarkRanks[observed] == rank(n))
}

func (p *probe) checkCalls(shown evidence) {
	for _, n := range p.operators() {
		if calls := n.Properties().Calls; calls == graph.DurableCalls {
			shown.add(n, "the calls", calls, p.base.delayed)
			return
		}
	}
	require.False(p.t, p.base.delayed, "a record outlasted its commit without durable calls")
}

func (p *probe) checkState() {
	stores := func(kinds ...graph.StateKind) bool {
		return !slices.ContainsFunc(p.plan.Nodes, func(n *graph.Node) bool { return !slices.Contains(kinds, n.Properties().State) })
	}
	for _, n := range p.plan.Nodes {
		hasStore := n.Kind == graph.Stateful || n.Kind == graph.Global
		require.Equal(p.t, hasStore, n.Properties().State != graph.NoState, "whether %s has state", n.Op)
	}
	isTable := p.Nodes[len(p.Nodes)-1].Op.Output() == batch.KindTable
	switch {
	case stores(graph.NoState):
		reversed := slices.Clone(p.Records)
		slices.Reverse(reversed)
		require.ElementsMatch(p.t, p.base.all(), p.run(reversed, false).all(), "without state, earlier records must not matter")
	case stores(graph.NoState, graph.Guard):
		for i, in := range p.Records {
			require.Subset(p.t, []batch.Record{asOutput(in)}, p.base.steps[i], "a guard must pass or drop the record")
		}
	case stores(graph.NoState, graph.LatestRows, graph.DerivedRows) && isTable:
		require.Equal(p.t, p.base.rows(), p.run(compacted(p.Records), false).rows(), "only the last record of a key must matter")
	}
}

func compacted(records []batch.Input) (last []batch.Input) {
	for i, in := range records {
		if !slices.ContainsFunc(records[i+1:], func(next batch.Input) bool { return next.Source == in.Source && next.Key == in.Key }) {
			last = append(last, in)
		}
	}
	return last
}

// checkTableInputs checks which of its tables a join of tables needs.
func (p *probe) checkTableInputs() {
	needs := map[graph.InputKind][]bool{graph.BothTables: {true, true}, graph.LeftTable: {true, false}, graph.AnyTable: {false, false}}
	for _, n := range p.operators() {
		for side, isNeeded := range needs[n.Properties().Input] {
			results := p.without(func(in batch.Input) bool { return in.Source == side }).all()
			otherHasRows := slices.ContainsFunc(p.Records, func(in batch.Input) bool { return in.Source != side && !in.Deleted })
			if isNeeded {
				require.Empty(p.t, results, "%s needs input %d", n.Op, side)
			} else if otherHasRows && n.LooksUp() { // the stores of a foreign-key join cannot be observed one by one
				require.NotEmpty(p.t, results, "%s does not need input %d", n.Op, side)
			}
		}
	}
}

func (p *probe) checkOutput(source int) {
	path := p.path(source)
	declares := func(kind graph.OutputKind) bool {
		return slices.ContainsFunc(path, func(n *graph.Node) bool { return n.Properties().Output == kind })
	}
	if slices.ContainsFunc(p.operators(), func(n *graph.Node) bool { return n.Properties().Input == graph.LateRecords }) {
		require.Empty(p.t, p.base.all(), "without a watermark, no record is late")
		return
	}
	for i, in := range p.Records {
		got := p.base.steps[i]
		switch {
		case in.Source != source:
		case path == nil, declares(graph.Finals):
			require.Empty(p.t, got, "the output of %+v", in)
		case declares(graph.EachChange) && !in.Deleted:
			require.Len(p.t, got, 1, "the output of %+v", in)
		case declares(graph.Computed), declares(graph.Several):
		case declares(graph.Sorted):
			require.Contains(p.t, p.base.fired, asOutput(in))
		case declares(graph.Rekeyed):
			require.LessOrEqual(p.t, len(got), 1, "the output of %+v", in)
		case len(got) == 0:
			require.True(p.t, declares(graph.AtMostOne) || declares(graph.OneBranch), "%+v has no output", in)
		case declares(graph.AtMostOne), declares(graph.OneEach):
			require.Len(p.t, got, 1, "the output of %+v", in)
			require.Equal(p.t, in.Key, got[0].Key)
		default:
			require.Equal(p.t, []batch.Record{asOutput(in)}, got)
		}
	}
}

// checkTombstones checks the first operator that does more with a tombstone than forward it.
func (p *probe) checkTombstones(source int, shown evidence) {
	isTombstone := func(in batch.Input) bool { return in.Source == source && in.Deleted }
	path := p.path(source)
	if path == nil || !slices.ContainsFunc(p.Records, isTombstone) {
		return
	}
	with, without := p.base.all(), p.without(isTombstone).all()
	for _, n := range path {
		switch use := n.Properties().Tombstones; use {
		case graph.Forwards:
			require.True(p.t, n.PassesRecords(), "%s computes its output, so it cannot forward a tombstone", n.Op)
			continue
		case graph.Drops:
			require.ElementsMatch(p.t, with, without, "%s must drop tombstones", n.Op)
		case graph.Applies:
			shown.add(n, "the tombstone use", use, !slices.Equal(with, without))
		}
		return
	}
}

func (p *probe) checkValues(source int) {
	path := p.path(source)
	if path == nil || path[1].Properties().Values != graph.Unread {
		return
	}
	// The source does not decode for such an operator, so a comparison of two runs would show nothing. The model reads all values.
	require.True(p.t, p.Nodes[len(p.Nodes)-1].Counts(), "%s ignores values, but the model does not", path[1].Op)
}

// checkDescription checks the properties in the job description.
func (p *probe) checkDescription() {
	text, err := json.Marshal(describe.Of(p.plan, ""))
	require.NoError(p.t, err)
	var described describe.Topology
	require.NoError(p.t, json.Unmarshal(text, &described))
	for _, sub := range described.Subs {
		for _, o := range sub.Operators {
			require.Equal(p.t, p.plan.Nodes[o.ID].Properties(), o.Properties)
		}
	}
}
