package stored

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var (
	sums     = stream.NewTopic("sums", serde.String, serde.Int64)
	variants = []streamtest.Option{streamtest.Cache(1 << 20), streamtest.Cache(0), streamtest.CrashEvery(3)}
)

// oneGroup puts all rows of texts into the group "all".
func oneGroup(top *stream.Topology, policy stream.ErrorPolicy) stream.GroupedTable[string, string] {
	return top.Stream(texts, stream.OnError(policy)).ToTable("rows").GroupBy("grouped", func(string) string { return "all" })
}

// setRows applies changes such as "a=1 b=", where an empty value deletes the row.
func setRows(d *streamtest.Driver, changes string) {
	for _, change := range strings.Fields(changes) {
		key, value, _ := strings.Cut(change, "=")
		d.SendRecord(texts, stream.Record[string, string]{Key: key, Value: value, Deleted: value == "", Time: start})
	}
}

func parseInt(s string) int64 {
	if s == "max" {
		return math.MaxInt64
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		panic(err)
	}
	return n
}

func TestTableSumAfterFailedChange(t *testing.T) {
	for changes, want := range map[string]string{
		"a=1 b=1 c=max c=":            "2",
		"a=2 b=max b=":                "2",
		"a=2 b=max b=3":               "5",
		"a=2 b=1 b=max":               "3", // a failed update changes nothing
		"a=2 b=1 b=max b=bad b=":      "2",
		"a=bad b=2 a=":                "2",
		"a=2 b=bad a=":                "",
		"a=1 b=2 c=4 a=x b=x a= b=":   "4",
		"a=max b=max a=":              "max",
		"a=max b=-5 c=5 b=-6 a=":      "-1", // only the intermediate sum overflows
		"a=max b=-5 c=5 b= a=":        "5",  // the failed removal is made up for
		"a=max b=-5 c=5 b=x b= a= c=": "",
	} {
		for _, vary := range variants {
			top := stream.New("app")
			oneGroup(top, stream.Skip()).Summarize("sum", aggregate.Sum(parseInt)).Updates().To(sums)
			d := streamtest.New(t, top, vary, streamtest.Partitions(1))
			setRows(d, changes)
			rows := map[string]int64{}
			if want != "" {
				rows["all"] = parseInt(want)
			}
			require.Equal(t, rows, d.Latest(sums), changes)
			require.Equal(t, rows, maps.Collect(d.Store[string, int64]("sum")), changes)
		}
	}
}

func TestFailedRowsDoNotGrowTheGroupRow(t *testing.T) {
	top := stream.New("app")
	oneGroup(top, stream.Skip()).Aggregate("sum", func() int64 { return 0 },
		func(n int64, s string) int64 { return n + parseInt(s) }, func(n int64, s string) int64 { return n - int64(len(s)) },
	).Updates().To(sums)
	d := streamtest.New(t, top, streamtest.MaxMessageBytes(512), streamtest.CommitEvery(50))
	setRows(d, "a=1")
	for i := range 200 {
		setRows(d, fmt.Sprintf("k%d=1 k%d=bad%d", i, i, i%70))
	}
	d.CrashAndWipe()
	for i := range 200 {
		setRows(d, fmt.Sprintf("k%d=", i))
	}
	d.Finish()
	require.Equal(t, map[string]int64{"all": 1}, d.Latest(sums))
}

func TestTableSumRecoversFromSpecialFloats(t *testing.T) {
	type totals struct {
		Sum  float64
		Mean aggregate.Mean
	}
	parse := func(s string) float64 { n, _ := strconv.ParseFloat(s, 64); return n }
	values := []string{"", "1", "2", "-0.5", "3", "NaN", "+Inf", "-Inf", "0x1p1023"}
	for i, vary := range variants {
		top := stream.New("app")
		oneGroup(top, stream.Fail()).Summarize("sum", aggregate.All(
			aggregate.Into(func(s *totals) *float64 { return &s.Sum }, aggregate.Sum(parse)),
			aggregate.Into(func(s *totals) *aggregate.Mean { return &s.Mean }, aggregate.Average(parse)),
		)).Queried()
		d, random, rows := streamtest.New(t, top, vary, streamtest.Partitions(1)), rand.New(rand.NewPCG(1, uint64(i))), map[int]string{}
		for range 120 {
			key := random.IntN(3)
			rows[key] = values[random.IntN(len(values))]
			setRows(d, fmt.Sprintf("%d=%s", key, rows[key]))
			var want totals
			for _, value := range rows {
				if want.Sum += parse(value) / 4; value != "" { // scaled, so that the order does not matter
					want.Mean.Count++
				}
			}
			want.Sum *= 4
			want.Mean.Sum = want.Sum
			require.Equal(t, fmt.Sprint(want), fmt.Sprint(maps.Collect(d.Store[string, totals]("sum"))["all"]), rows)
		}
	}
}
