//go:build !race

package operator

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

const gateRecords = 20_000

// A gate is a hot path: what takes each of some records through it once, and what
// one may cost.
type gate struct {
	open   func(t testing.TB, c *chain, recs []*kgo.Record) (work func())
	allocs float64 // of a record; two are the copies of key and value that serde.Bytes makes
}

func TestAllocations(t *testing.T) {
	for name, g := range gates {
		t.Run(name, func(t *testing.T) {
			c := newChain(t)
			recs := benchRecords(gateRecords, 10_000)
			for _, r := range recs {
				r.Timestamp = time.UnixMilli(5_000)
			}
			c.ctx.Carried = math.MinInt64
			work := g.open(t, c, recs)
			work() // rows are made
			Within(t, work, len(recs), g.allocs)
			require.NoError(t, c.ctx.Err)
		})
	}
}

// BenchmarkGated measures what is gated, for benchstat.
func BenchmarkGated(b *testing.B) {
	for name, g := range gates {
		b.Run(name, func(b *testing.B) {
			c := newChain(b)
			recs := benchRecords(gateRecords, 10_000)
			for _, r := range recs {
				r.Timestamp = time.UnixMilli(5_000)
			}
			work := g.open(b, c, recs)
			work()
			b.ReportAllocs()
			for b.Loop() {
				work()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/gateRecords, "ns/record")
		})
	}
}

// Within fails if work, which takes n records through a path, allocates more than that for one.
func Within(t *testing.T, work func(), n int, most float64) {
	require.LessOrEqual(t, testing.AllocsPerRun(3, work)/float64(n), most+0.1, "allocations of a record")
}
