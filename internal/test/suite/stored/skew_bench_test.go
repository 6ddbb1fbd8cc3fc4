package stored

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/joindef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/serde"
)

// measure runs f once per iteration, and reports the CPU time of the process, which includes Pebble's background work.
func measure(b *testing.B, budget int64, commitEvery int, f func(*runner)) {
	cpu := func() int64 { return proc.OwnCPU().Nanoseconds() }
	began, records, peak := cpu(), 0, int64(0)
	for b.Loop() {
		r := newRunner(b, budget, commitEvery)
		f(r)
		records, peak = records+r.records, max(peak, r.peak)
	}
	b.ReportMetric(float64(cpu()-began)/float64(records), "cpu-ns/record")
	b.ReportMetric(float64(peak)/(1<<20), "peak-cache-MiB")
}

// BenchmarkSkew processes 50,000 records of 1 KB with a 16 MiB cache, under distinct keys and under one key.
func BenchmarkSkew(b *testing.B) {
	const n = 50_000
	for _, keys := range []struct {
		name string
		of   func(int64) string
	}{{"distinct", func(ms int64) string { return strconv.FormatInt(ms, 10) }}, {"one", oneKey}} {
		for _, kind := range []joindef.Kind{joindef.Inner, joindef.LeftOuter} {
			b.Run(fmt.Sprintf("%v-join/keys=%s", kind, keys.name), func(b *testing.B) {
				measure(b, 16<<20, 2000, func(r *runner) { runJoin(r, kind, n, keys.of, serde.String) })
			})
		}
		b.Run("sliding/keys="+keys.name, func(b *testing.B) {
			measure(b, 16<<20, 2000, func(r *runner) { runSliding(r, n, keys.of, serde.String) })
		})
	}
}

type order struct {
	ID, Customer, Currency string
	Placed                 int64
	Items                  []item
}

type item struct {
	SKU, Name       string
	Quantity, Cents int64
}

// BenchmarkJoin joins two streams of 10,000 records per second within 10 s, with the 52 MiB cache that each of four tasks
// gets by default. A quarter of the records are out of order.
func BenchmarkJoin(b *testing.B) {
	newOrder := func(i int) order {
		o := order{ID: "order-" + strconv.Itoa(i), Customer: "customer-" + strconv.Itoa(i%20_000), Currency: "EUR", Placed: int64(i)}
		for j := range 1 + i%5 {
			o.Items = append(o.Items, item{"sku-" + strconv.Itoa(i%1000+j), "name of item " + strconv.Itoa(j), 1, 1999})
		}
		return o
	}
	uniform := func(r *rand.Rand) func() uint64 { return func() uint64 { return r.Uint64N(100_000) } }
	zipf := func(r *rand.Rand) func() uint64 { return rand.NewZipf(r, 1.1, 100, 100_000).Uint64 }
	b.Run("bytes/uniform", func(b *testing.B) { benchJoin(b, serde.Bytes, func(int) []byte { return make([]byte, 100) }, uniform) })
	b.Run("orders/uniform", func(b *testing.B) { benchJoin(b, serde.MsgPack[order](), newOrder, uniform) })
	b.Run("orders/zipf", func(b *testing.B) { benchJoin(b, serde.MsgPack[order](), newOrder, zipf) })
}

func benchJoin[V any](b *testing.B, values serde.Serde[V], newValue func(int) V, keys func(*rand.Rand) func() uint64) {
	measure(b, 52<<20, 5000, func(r *runner) {
		random, pairs := rand.New(rand.NewPCG(1, 2)), 0
		op, err := operator.NewJoin(r.task, operator.JoinSpec[int64, V, V, V]{
			Policy: &flow.Policy{}, Descriptor: store.Descriptor{Name: "pairs", Kind: store.JoinKind, Value: "join(v,v)"},
			Key: serde.Int64, Left: values, Right: values, Window: joindef.Within(10 * time.Second).Grace(5 * time.Second),
			Joiner: operator.Joiner[V, V, V]{Pair: func(left, _ V) V { return left }},
			Next:   func(*flow.Context, int64, V) { pairs++ },
		})
		require.NoError(b, err)
		key := keys(random)
		r.ctx.Headers = []kgo.RecordHeader{{Key: "source", Value: []byte("benchmarks")}}
		for i := range 300_000 {
			now := int64(i / 5)
			c := r.at(now)
			if random.IntN(4) == 0 {
				c.Time -= random.Int64N(5000)
			}
			if i%2 == 0 {
				op.PushLeft(c, int64(key()), newValue(i))
			} else {
				op.PushRight(c, int64(key()), newValue(i))
			}
			r.processed(now)
		}
		b.ReportMetric(float64(pairs)/float64(r.records), "pairs/record")
	})
}
