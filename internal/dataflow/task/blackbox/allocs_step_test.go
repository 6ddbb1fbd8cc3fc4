//go:build !race

package task_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/task/tasktest"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// steps returns a function that runs recs through a pass-through task, as a worker would. It can be called repeatedly.
func steps(t testing.TB, recs []*kgo.Record) (work func()) {
	top := stream.New("copy")
	top.Stream(stream.NewTopic("in", serde.Bytes, serde.Bytes)).To(stream.NewTopic("out", serde.Bytes, serde.Bytes))
	plan, err := hooks.PlanOf(top, "")
	require.NoError(t, err)
	tk := tasktest.New(t, plan, "in")
	const step = 1000
	offset := int64(0)
	return func() {
		for _, r := range recs {
			r.Offset = offset
			offset++
		}
		tk.Add("in", recs, offset)
		for more := true; more; {
			more, err = tk.Step(step)
			require.NoError(t, err)
		}
	}
}

func stepRecords(n int) []*kgo.Record {
	recs := make([]*kgo.Record, n)
	for i := range recs {
		recs[i] = &kgo.Record{
			Topic: "in", Key: fmt.Appendf(nil, "key-%08d", i%10_000), Value: make([]byte, 100), Timestamp: time.UnixMilli(5_000),
		}
	}
	return recs
}

// BenchmarkStep processes 1,000 records per iteration.
func BenchmarkStep(b *testing.B) {
	work := steps(b, stepRecords(1000))
	b.ReportAllocs()
	for b.Loop() {
		work()
	}
}

func TestStepAllocations(t *testing.T) {
	recs := stepRecords(20_000)
	work := steps(t, recs)
	work()
	require.LessOrEqual(t, testing.AllocsPerRun(3, work)/float64(len(recs)), 2.1, "allocations per record")
}
