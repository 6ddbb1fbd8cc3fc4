//go:build !race

package operator

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

const hotPathRecords = 20_000

// A hotPath is a code path with an allocation budget. open returns a function that processes each record once.
type hotPath struct {
	open   func(t testing.TB, c *benchTask, recs []*kgo.Record) (work func())
	allocs float64 // per record, including serde.Bytes's copies of key and value
}

func TestAllocations(t *testing.T) {
	for name, g := range hotPaths {
		t.Run(name, func(t *testing.T) {
			c := newBenchTask(t)
			recs := benchRecords(hotPathRecords, 10_000)
			for _, r := range recs {
				r.Timestamp = time.UnixMilli(5_000)
			}
			c.ctx.Carried = math.MinInt64
			work := g.open(t, c, recs)
			work() // warm up: create the rows
			requireAllocations(t, work, len(recs), g.allocs)
			require.NoError(t, c.ctx.Err)
		})
	}
}

// BenchmarkGated benchmarks the paths that have an allocation budget.
func BenchmarkGated(b *testing.B) {
	for name, g := range hotPaths {
		b.Run(name, func(b *testing.B) {
			c := newBenchTask(b)
			recs := benchRecords(hotPathRecords, 10_000)
			for _, r := range recs {
				r.Timestamp = time.UnixMilli(5_000)
			}
			work := g.open(b, c, recs)
			work()
			b.ReportAllocs()
			for b.Loop() {
				work()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/hotPathRecords, "ns/record")
		})
	}
}

// requireAllocations fails the test if work, which processes n records, exceeds the given allocations per record.
func requireAllocations(t *testing.T, work func(), n int, most float64) {
	require.LessOrEqual(t, testing.AllocsPerRun(3, work)/float64(n), most+0.1, "allocations per record")
}
