package stream_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// TestSkipUnchanged compares the updates that reach the groups with and without the option.
func TestSkipUnchanged(t *testing.T) {
	in, out := stream.NewTopic("in", serde.String, serde.Int64), stream.NewTopic("out", serde.String, serde.Int64)
	at := func(ms int64) time.Time { return time.UnixMilli(1_700_000_000_000 + ms) }
	for name, c := range map[string]struct {
		opts   []stream.TopicOption
		latest int64
		calls  int
	}{
		"all":     {latest: 9, calls: 3},
		"changes": {opts: []stream.TopicOption{stream.SkipUnchanged()}, latest: 3, calls: 2},
	} {
		t.Run(name, func(t *testing.T) {
			calls := 0
			top := stream.New("sums")
			top.Table(in).GroupBy("by", func(int64) string { return "all" }, c.opts...).
				Reduce("sums", func(a, b int64) int64 { calls++; return a + b }, func(a, b int64) int64 { return a - b }).
				Updates().To(out)
			d := streamtest.New(t, top)
			d.Send(in, "a", 1, at(0))
			d.Send(in, "b", 2, at(1))
			d.Send(in, "a", 1, at(9))
			d.Send(in, "b", 5, at(3))
			d.Finish()
			got := d.Received(out)
			last := got[len(got)-1]
			require.EqualValues(t, 6, last.Value)
			require.Equal(t, at(c.latest).UnixMilli(), last.Time.UnixMilli())
			require.Equal(t, c.calls, calls)
		})
	}
}

// The aggregates must be the same under varying batch sizes, commit points and crashes.
func TestSkipUnchangedIsIndependentOfCommits(t *testing.T) {
	in, out := stream.NewTopic("in", serde.String, serde.Int64), stream.NewTopic("out", serde.String, serde.Int64)
	for seed := range uint64(10) {
		top := stream.New("sums")
		top.Table(in).GroupBy("by", func(n int64) string { return strconv.FormatInt(n%2, 10) }, stream.SkipUnchanged()).
			Reduce("sums", func(a, b int64) int64 { return a + b }, func(a, b int64) int64 { return a - b }).
			Updates().To(out)
		d := streamtest.New(t, top, streamtest.Seed(seed), streamtest.CrashEvery(3))
		rows, sums, latest := map[int64]int64{}, map[int64]int64{}, map[int64]int64{}
		for i := range int64(60) {
			key, n := i%7, 1+i/20+i%3
			d.Send(in, strconv.FormatInt(key, 10), n, time.UnixMilli(1_700_000_000_000+i))
			if old := rows[key]; old != n { // an absent row reads as 0
				sums[old%2] -= old
				sums[n%2] += n
				latest[n%2] = i
				if old > 0 {
					latest[old%2] = i
				}
				rows[key] = n
			}
		}
		d.Finish()
		want := map[string]string{}
		for group, sum := range sums {
			want[strconv.FormatInt(group, 10)] = fmt.Sprint(sum, " @", latest[group])
		}
		got := map[string]string{}
		for _, r := range d.Received(out) {
			got[r.Key] = fmt.Sprint(r.Value, " @", r.Time.UnixMilli()-1_700_000_000_000)
		}
		require.Equal(t, want, got, "seed %d", seed)
	}
}

func TestSkipUnchangedIsRejectedForStreams(t *testing.T) {
	in := stream.NewTopic("in", serde.String, serde.Int64)
	top := stream.New("copies")
	top.Stream(in).Repartition("again", stream.SkipUnchanged()).To(stream.NewTopic("out", serde.String, serde.Int64))
	_, err := top.Build(stream.Config{Brokers: []string{"127.0.0.1:9"}})
	require.ErrorContains(t, err, "SkipUnchanged applies only to Table.GroupBy")
}
