package task_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// discard drops a task's output.
type discard struct{ *fixture }

func (discard) Send(*flow.Topic, int32, []byte, []byte, int64, []kgo.RecordHeader) {}

// BenchmarkActivity measures the cheapest possible topology, in which the cost of measuring is most visible.
func BenchmarkActivity(b *testing.B) {
	for _, name := range []string{"unwatched", "watched"} {
		b.Run(name, func(b *testing.B) {
			top := stream.New("app")
			top.Stream(stream.NewTopic("in", serde.Int64, serde.Int64)).To(stream.NewTopic("out", serde.Int64, serde.Int64))
			plan, err := hooks.PlanOf(top, "")
			require.NoError(b, err)
			tk, err := task.New(task.Config{
				Plan: plan, Out: discard{&fixture{partitions: 4}}, Now: func() int64 { return 2e12 }, Partitions: func(string) int32 { return 1 },
				Committed: []checkpoint.Offset{{Topic: "in", Meta: checkpoint.NoMeta}},
			})
			require.NoError(b, err)
			defer tk.Close()
			if name == "watched" {
				tk.Activity()
			}
			const batch = 1000
			records, pointers, keys := make([]kgo.Record, batch), make([]*kgo.Record, batch), make([][]byte, batch)
			for i := range keys {
				keys[i] = fmt.Appendf(nil, "%08d", i)
			}
			b.ReportAllocs()
			b.ResetTimer()
			for offset := int64(0); offset < int64(b.N); {
				for i := range records {
					records[i] = kgo.Record{Topic: "in", Offset: offset, Key: keys[i], Value: keys[i], Timestamp: time.UnixMilli(1e12 + offset)}
					pointers[i] = &records[i]
					offset++
				}
				tk.Add("in", pointers, offset)
				if _, err := tk.Step(batch); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
