package stored

import (
	"maps"
	"math"
	"math/big"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var (
	start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	tokyo = time.Date(2026, 3, 1, 1, 0, 0, 0, time.FixedZone("", 9*3600))
	texts = stream.NewTopic("texts", serde.String, serde.String)
)

type booking struct {
	At     time.Time
	Amount float64
}

func TestZonedRowLeavesItsGroupAfterRestart(t *testing.T) {
	in := stream.NewTopic("in", serde.String, serde.JSON[booking]())
	top := stream.New("app")
	top.Stream(in).ToTable("rows").GroupBy("by-day", func(b booking) string { return b.At.Format(time.DateOnly) }).Count("days").Queried()
	d := streamtest.New(t, top)
	d.Send(in, "a", booking{At: tokyo}, start)
	d.Send(in, "b", booking{At: tokyo.UTC()}, start)
	d.CrashAndWipe()
	d.SendRecord(in, stream.Record[string, booking]{Key: "a", Deleted: true, Time: start})
	require.Equal(t, map[string]int64{"2026-02-28": 1}, maps.Collect(d.Store[string, int64]("days")))
}

func TestBigFloatKeepsPrecision(t *testing.T) {
	third := new(big.Float).SetPrec(200).SetMode(big.ToZero).Quo(big.NewFloat(1), big.NewFloat(3))
	top := stream.New("app")
	top.Stream(texts).Map(func(string) *big.Float { return third }).Repartition("moved").ToTable("rows").Queried()
	d := streamtest.New(t, top)
	d.Send(texts, "a", "", start)
	d.CrashAndWipe()
	require.Equal(t, third, maps.Collect(d.Store[string, *big.Float]("rows"))["a"])
}

func TestKeyIdentityDoesNotDependOnCache(t *testing.T) {
	keys := map[string]booking{
		"zoned": {At: tokyo}, "utc": {At: tokyo.UTC()}, "nan": {Amount: math.NaN()}, "0": {}, "-0": {Amount: math.Copysign(0, -1)},
	}
	out := stream.NewTopic("out", serde.MsgPack[booking](), serde.Int64)
	for _, vary := range []streamtest.Option{streamtest.Cache(1 << 20), streamtest.Cache(0), streamtest.CrashEvery(2)} {
		top := stream.New("app")
		top.Stream(texts).GroupBy("by-key", func(s string) booking { return keys[s] }).Count("counts").Updates().To(out)
		d := streamtest.New(t, top, vary)
		var counts []int64
		for _, name := range []string{"zoned", "utc", "nan", "nan", "0", "-0", "-0", "zoned"} {
			d.Send(texts, "k", name, start)
			counts = append(counts, d.Values(out)...)
		}
		require.Equal(t, []int64{1, 2, 1, 2, 1, 1, 2, 3}, counts)
	}
}
