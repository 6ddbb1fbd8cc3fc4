package dataflow

import (
	"fmt"
	"maps"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

func TestPlannerCombinesOnlyWhereNothingObservesIt(t *testing.T) {
	hourly := window.Tumbling(time.Hour)
	floats := aggregate.Sum(func(v int64) float64 { return float64(v) })
	for _, c := range []struct {
		reason string
		build  func(s amounts, g grouped)
	}{
		{"", func(_ amounts, g grouped) { g.Count("n").Queried() }},
		{"", func(s amounts, _ grouped) { s.OnError(stream.Skip()).GroupByKey().Count("n").Updates().To(sums) }},
		{"", func(_ amounts, g grouped) { g.Windowed(hourly).AggregateCombined("n", zero, add, add).Queried() }},
		{"no merge function", func(_ amounts, g grouped) { g.Aggregate("n", zero, add).Queried() }},
		{"order or the grouping", func(_ amounts, g grouped) { g.Summarize("n", floats).Queried() }},
		{"order or the grouping", func(_ amounts, g grouped) { g.Windowed(hourly).AggregateMerged("n", zero, add, add).Queried() }},
		{"TTL", func(_ amounts, g grouped) { g.Count("n", state.TTL(time.Hour)).Queried() }},
		{"session", func(_ amounts, g grouped) { g.Sessions(window.Gap(time.Hour)).Count("n").Queried() }},
		{"error policy", func(s amounts, _ grouped) { s.OnError(stream.Skip()).GroupByKey().Summarize("n", sum).Queried() }},
		{"other readers", func(s amounts, g grouped) { s.To(other); g.Count("n").Queried() }},
		{"Late", func(_ amounts, g grouped) { w := g.Windowed(hourly); w.Count("n").Queried(); w.Late().To(other) }},
		{"reads the rows", func(_ amounts, g grouped) {
			g.Count("n").Filter(func(n int64) bool { return n > 1 }).Updates().To(sums)
		}},
		{"order of its records", func(_ amounts, g grouped) { g.Count("n").Updates().GroupByKey().Reduce("r", add).Queried() }},
	} {
		plan, err := hooks.PlanOf(job(func(_ *stream.Topology, s amounts) { c.build(s, s.GroupByKey()) }), "")
		require.NoError(t, err)
		sink := plan.Subs[0].Repartitions[0]
		require.Contains(t, sink.NotCombined, c.reason)
		require.Equal(t, c.reason == "", sink.Combined != nil, sink.NotCombined)
	}
}

func TestBacklogIsCombinedOnlyInTransactions(t *testing.T) {
	const records, keys = 5000, 2
	for name, cfg := range map[string]stream.Config{
		"default": {}, "at least once": {Guarantee: stream.AtLeastOnce},
	} {
		t.Run(name, kafkatest.Simulated(func(t *testing.T) {
			c, sent := newCluster(t), &traffic{}
			c.send(records, keys)
			cfg.Client = []kgo.Opt{kgo.WithHooks(sent)}
			require.NoError(t, c.build(job(summed), cfg).RunUntilEnd(t.Context()))
			require.Equal(t, map[string]int64{"shop0": records / keys, "shop1": records / keys}, c.latest(sums.Name))
			if name != "default" {
				require.Equal(t, traffic{records: records}, *sent)
				return
			}
			require.EqualValues(t, records, sent.inPartials)
			require.Less(t, sent.partials, int64(records/100))
		}))
	}
}

func hoppingCounts(_ *stream.Topology, s amounts) {
	s.GroupByKey().Windowed(window.Hopping(20*time.Minute, 10*time.Minute)).Count("n").Final().
		MapRecord(func(r stream.Record[string, int64]) int64 { return r.Window.StartMs()/60_000*100 + r.Value }).To(sums)
}

func lateDrops(d *streamtest.Driver) (n int64) {
	for _, count := range d.Drops() {
		n += count
	}
	return n
}

func TestRecordThatIsLateForOneWindowJoinsNoPartial(t *testing.T) {
	d := streamtest.New(t, job(hoppingCounts), streamtest.Partitions(1), streamtest.CommitEvery(100))
	for _, m := range []int64{15, 16, 25, 17, 35, 18} {
		d.Send(in, "a", 1, minute(m))
	}
	d.Finish()
	require.Equal(t, []int64{2, 1004, 2002, 3001}, d.Values(sums))
	require.EqualValues(t, 3, lateDrops(d))
}

func TestPartialThatIsLateAfterIdlenessCountsAllItsRecords(t *testing.T) {
	d := streamtest.New(t, job(hoppingCounts), streamtest.Partitions(2))
	one := []byte{0, 0, 0, 0, 0, 0, 0, 1}
	d.SendBytes(in.Name, 0, []byte("a"), one, minute(100))
	d.Sleep(5 * time.Minute)
	d.Backlog(func() {
		for range 7 {
			d.SendBytes(in.Name, 1, []byte("a"), one, minute(15))
		}
	})
	require.EqualValues(t, 2*7, lateDrops(d), "for each of two windows")
}

func TestPartialSumMayOverflowIfTheTotalDoesNot(t *testing.T) {
	d := streamtest.New(t, job(summed), streamtest.Partitions(1))
	d.Send(in, "a", -math.MaxInt64, minute(1))
	d.Backlog(func() {
		d.Send(in, "a", math.MaxInt64, minute(1))
		d.Send(in, "a", 5, minute(1))
	})
	require.Equal(t, map[string]int64{"a": 5}, d.Latest(sums))
}

func TestOverlappingWindowsDoNotShareAPartial(t *testing.T) {
	type set = map[int64]bool
	top := job(func(_ *stream.Topology, s amounts) {
		s.GroupByKey().Windowed(window.Hopping(20*time.Minute, 10*time.Minute)).AggregateCombined("seen", func() set { return set{} },
			func(s set, v int64) set { s[v] = true; return s }, func(a, b set) set { maps.Copy(a, b); return a }).
			Final().MapRecord(func(r stream.Record[string, set]) int64 { return int64(len(r.Value)) }).To(sums)
	})
	d := streamtest.New(t, top, streamtest.Partitions(1), streamtest.CommitEvery(100))
	for v, m := range []int64{5, 15, 16} {
		d.Send(in, "a", int64(v), minute(m))
	}
	d.Finish()
	require.Equal(t, []int64{1, 3, 2}, d.Values(sums))
}

func TestPartialThatIsTooLargeIsReplacedByItsRecords(t *testing.T) {
	tally := func(_ *stream.Topology, s amounts) {
		s.GroupByKey().AggregateCombined("tally", func() string { return "" },
			func(a string, _ int64) string { return a + "||||||||||" }, func(a, b string) string { return a + b }).
			Updates().Map(func(a string) int64 { return int64(len(a)) }).To(sums)
	}
	kafkatest.Simulate(t, func(t *testing.T) {
		c := newCluster(t)
		require.NoError(t, c.run(job(tally)))
		kafkatest.SetTopicConfigs(t, c.addrs, repartition, map[string]string{"max.message.bytes": "2000"})
		c.send(1000, 1)
		require.NoError(t, c.run(job(tally)))
		require.Equal(t, map[string]int64{"shop0": 10_000}, c.latest(sums.Name))
		c.log.Await(t, "cannot send a partial aggregate of tally")
	})
}

func TestCombineEmitsOncePerKeyAndCommit(t *testing.T) {
	top := stream.New("app")
	top.Stream(in).Combine(func() stream.Combiner[int64, int64] {
		return stream.Combiner[int64, int64]{
			Add:    func(a, v int64, _ bool) int64 { return a + v },
			Emit:   func(a int64, emit func(int64)) { emit(a) },
			Passes: func(v, _ int64) bool { return v < 0 },
		}
	}).To(sums)
	d := streamtest.New(t, top, streamtest.Partitions(1))
	d.Backlog(func() {
		for i, v := range []int64{1, 2, -1, 10, 20} {
			d.Send(in, "a", v, minute(int64(10-i)))
		}
		d.Send(in, "b", 7, minute(1))
	})
	var got []string
	for _, r := range d.Received(sums) {
		got = append(got, fmt.Sprint(r.Key, "=", r.Value, " @", r.Time.Unix()/60))
	}
	require.Equal(t, []string{"a=3 @10", "a=-1 @8", "a=30 @7", "b=7 @1"}, got)
}
