package jobchanges

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var stockSums = stream.NewTopic("stock-sums", serde.String, serde.Int64)

type adder struct{ sum *state.Value[int64] }

func newAdder(op *stream.Operator) adder {
	op.ComputedOutput()
	return adder{op.Value[int64]("sum")}
}

func (a adder) Process(ctx *stream.Context[int64], r stream.Record[string, int64]) error {
	sum, _ := a.sum.Get()
	a.sum.Set(sum + r.Value)
	ctx.Emit(sum + r.Value)
	return nil
}

func difference(c stream.Change[int64]) (n int64) {
	if c.Old != nil {
		n -= *c.Old
	}
	if c.New != nil {
		n += *c.New
	}
	return n
}

// A generated is a topology as a compiler builds it: a table, and a derived processor that sums its changes.
type generated struct {
	*stream.Topology
	changes, sums stream.Stream[string, int64]
}

func generate(name, signature string) generated {
	g := generated{Topology: stream.New("app")}
	g.Locate("job.sql:2")
	g.changes = stream.Changes(g.Stream(stock).ToTable("rows")).Map(difference).Repartition("by-key")
	g.Derived("rows")
	g.Locate("job.sql:7")
	if g.sums = g.derive(g.changes, name); signature != "" {
		g.Signature(name, signature)
	}
	return g
}

func (g generated) derive(from stream.Stream[string, int64], name string) stream.Stream[string, int64] {
	sums := from.Process(name, newAdder)
	sums.To(stockSums)
	g.Derived(name)
	return sums
}

func (g generated) with(change func(generated)) generated {
	change(g)
	return g
}

func (g generated) compare(t *testing.T, deployed generated, empty ...string) *releasecheck.Comparison {
	was, err := hooks.PlanOf(deployed.Topology, "")
	require.NoError(t, err)
	is, err := hooks.PlanOf(g.Topology, "")
	require.NoError(t, err)
	facts, tasks := releasecheck.Facts{Empty: map[string]bool{}}, []int32{1, 1}
	for _, topic := range empty {
		facts.Empty["app-"+topic] = true
	}
	return releasecheck.Compare(is, tasks, inventory.New(was, tasks, nil), facts)
}

func TestSignedAndDerivedStoresDecideTheVerdict(t *testing.T) {
	base := func() generated { return generate("sums", "a") }
	signed := func(name, text string) generated { return base().with(func(g generated) { g.Signature(name, text) }) }
	renamed := func(g generated) { g.Renamed("sums", "totals") }
	beside := func(g generated) { g.derive(g.changes, "more") }
	behind := func(g generated) { g.derive(g.sums, "more") }
	filtered := func(g generated) { g.derive(g.changes.Filter(func(int64) bool { return true }), "more") }
	signMore := func(g generated) { g.Signature("more", "m") }
	long, nothing := strings.Repeat("é", 3000), []string{"sums-changelog", "rows-changelog", "by-key-repartition"}
	const refused, rolling, stop = releasecheck.Refused, releasecheck.Rolling, releasecheck.StopFirst
	for name, c := range map[string]struct {
		was, is generated
		empty   []string
		verdict releasecheck.Verdict
		text    string
	}{
		"same":              {base(), base(), nil, rolling, ""},
		"first signature":   {generate("sums", ""), base(), nil, stop, ""},
		"changed":           {base(), generate("sums", "b"), nil, refused, "store sums at job.sql:7 is now defined as `b` but was as `a`"},
		"removed":           {base(), generate("sums", ""), nil, refused, "add CALL backfill('sums', 1); and run"},
		"long":              {generate("sums", long+"a"), generate("sums", long+"b"), nil, refused, "sha256"},
		"only store empty":  {base(), generate("sums", "b"), nothing[:1], refused, "would not match its input"},
		"all empty":         {base(), generate("sums", "b"), nothing, stop, ""},
		"renamed":           {base(), generate("totals", "a").with(renamed), nil, rolling, ""},
		"renamed, changed":  {base(), generate("totals", "b").with(renamed), nil, refused, "CALL backfill('totals', 1);"},
		"undeclared rename": {base(), generate("totals", "a"), nil, refused, "add CALL renamed('sums', 'new-name');"},
		"repartition":       {signed("by-key", "a"), signed("by-key", "b"), nil, refused, "repartition by-key at job.sql:2"},
		"drained":           {signed("by-key", "a"), signed("by-key", "b"), nothing[2:], stop, ""},
		"empty table":       {signed("rows", "a"), signed("rows", "b"), nothing, refused, "already read from topic stock"},
		"new":               {base(), base().with(beside), nil, refused, "CALL backfill('more', 1);"},
		"new, input empty":  {base(), base().with(beside), nothing, stop, ""},
		"behind processor":  {base(), base().with(behind), nil, refused, "add CALL backfill('sums', 1); and run"},
		"on a stream":       {base(), base().with(func(g generated) { g.derive(g.Stream(stock), "more") }), nil, stop, ""},
		"filter, unsigned":  {base().with(beside), base().with(filtered), nil, refused, "is now derived from"},
		"filter, signed":    {base().with(beside).with(signMore), base().with(filtered).with(signMore), nil, rolling, ""},
		"recomputed input": {
			base(), base().with(behind).with(func(g generated) { g.Backfill("more", 1) }), nil, refused,
			"to fill both, add CALL backfill('sums', 1);",
		},
		"new versions": {base(), base().with(func(g generated) {
			history := g.Stream(stock).ToVersionedTable("history", time.Hour)
			g.Stream(stock).JoinAsOf("joined", history, 0, func(a, _ int64) int64 { return a }).To(stockSums)
			g.Derived("history")
		}), nil, refused, "CALL backfill('history', 1); CALL backfill('joined', 1);"},
	} {
		t.Run(name, func(t *testing.T) {
			got := c.is.compare(t, c.was, c.empty...)
			problems := strings.Join(got.Problems, "\n")
			require.Equal(t, c.verdict, got.Verdict, problems)
			require.Contains(t, problems, c.text)
			require.NotRegexp(t, `top\.|Topology\.|Backfill|ToTable`, problems)
		})
	}
}

func TestBackfillOfDerivedStoresReadsTheChangelog(t *testing.T) {
	next := generate("sums", "b")
	next.derive(next.sums, "more")
	next.Backfill("sums", 1)
	c := next.compare(t, generate("sums", "a"))
	require.Equal(t, releasecheck.NeedsBackfill, c.Verdict, c.Problems)
	names := func(nodes []*graph.Node) (list []string) {
		for _, n := range nodes {
			list = append(list, n.Name)
		}
		return list
	}
	require.Equal(t, []string{"rows"}, names(c.Backfill.Nodes(c.Backfill.Copied)))
	require.Equal(t, []string{"sums", "more"}, names(c.Backfill.Nodes(c.Backfill.Filled)))
}

func TestRestoreChecksSignatures(t *testing.T) {
	top := generate("sums", "").Topology
	top.Signature("sums", "sum(amount) by bank")
	top.Derived("sums")
	d := streamtest.New(t, top)
	d.Send(stock, "tea", 100, time.Unix(0, 0))
	require.ErrorContains(t, d.Fails(func() { d.Restore(generate("sums", "max(amount)").Topology) }), "was as `sum(amount) by bank`")
}

func TestBuildChecksDeclarationsOfGeneratedTopologies(t *testing.T) {
	g := generate("sums", "a")
	g.Signature("sums", "b")
	g.Signature("rows", "")
	g.Backfill("none", 1)
	g.Derived("by-key")
	g.Locate("")
	g.Signature("none", "a")
	_, err := g.Build(stream.Config{Guarantee: stream.AtLeastOnce})
	for _, want := range []string{
		"an earlier call has this name", "the text is empty", `job.sql:7: CALL backfill\('none', 1\): the topology has no`,
		"no stateful processor", `derived_test.go:\d+: Signature\("none"\)`, "job.sql:7: process sums: .* use exactly_once",
	} {
		require.Regexp(t, want, err)
	}
}

func TestComputedOutputHasNoOrigin(t *testing.T) {
	top := stream.New("app")
	in := top.Stream(stock, stream.OnError(stream.DeadLetter("failed")))
	in.Process("sums", newAdder).TryMapRecord(func(r stream.Record[string, int64]) (int64, error) {
		require.Zero(t, r.Origin)
		return 0, errors.New("too large")
	}).To(stockSums)
	in.FilterRecord(func(r stream.Record[string, int64]) bool { return r.Origin.Topic == stock.Name }).To(stockSums)
	d := streamtest.New(t, top)
	d.Send(stock, "tea", 100, time.Unix(0, 0))
	require.Len(t, d.ReceivedBytes("failed"), 1)
	require.Equal(t, []int64{100}, d.Values(stockSums), "other consumers still see the origin")
}

// A minuteCloser emits the end of each minute that has a record, in seconds.
type minuteCloser struct{ timer *stream.Timer }

func (m minuteCloser) Process(ctx *stream.Context[int64], r stream.Record[string, int64]) error {
	if end := r.Time.Truncate(time.Minute).Add(time.Minute); end.After(ctx.Closed()) {
		m.timer.Set(end)
	} else {
		ctx.Drop(stream.DropLate, nil)
	}
	return nil
}

func TestClosedCoversRestartsAndBoundedRuns(t *testing.T) {
	top := stream.New("app")
	top.Stream(stock).Repartition("by-key").Process("minutes", func(op *stream.Operator) minuteCloser {
		return minuteCloser{op.Timer("end", func(ctx *stream.Context[int64], _ string, at time.Time) error {
			ctx.Emit(at.Unix())
			return nil
		})}
	}).To(stockSums)
	top.Derived("minutes")
	d := streamtest.New(t, top, streamtest.Partitions(1))
	d.Send(stock, "tea", 1, time.Unix(10, 0))
	d.Send(stock, "rum", 1, time.Unix(70, 0))
	d.Crash()
	d.Send(stock, "tea", 1, time.Unix(20, 0))
	d.Finish()
	d.Crash()
	d.Send(stock, "rum", 1, time.Unix(80, 0))
	d.Send(stock, "tea", 1, time.Unix(130, 0))
	d.Finish()
	require.Equal(t, []int64{60, 120, 180}, d.Values(stockSums))
	require.Equal(t, map[streamtest.Drop]int64{{Operator: "minutes", Reason: "late"}: 2}, d.Drops())
}
