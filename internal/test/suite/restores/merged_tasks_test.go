package restores

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/suite/restores/ledger"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// A release puts two windowed stores into one task by merging their inputs for a third store. One input is hours ahead of the other.
func TestStoresThatJoinOneTaskKeepTheirOwnProgress(t *testing.T) {
	for name, stores := range map[string][2]string{"first store is ahead": {"a", "b"}, "first store is behind": {"b", "a"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, merged := newWorld(t, embedded(t)), false
			w.release.NoRegions, w.release.Second = true, true
			ahead, behind := w.source(), w.release.SecondSource()
			kafkatest.CreateTopic(t, w.addrs, behind, w.partitions, nil)
			w.other = func() *stream.Topology {
				top := stream.New("ledger")
				count := func(topic, store string) stream.Stream[string, int64] {
					in := top.Stream(stream.NewTopic(topic, serde.String, serde.Int64), stream.Watermarks(watermark.Bounded(0)))
					in.GroupByKey().Windowed(window.Tumbling(time.Hour)).Count(store).Final().
						MapRecord(func(r stream.Record[string, int64]) string { return ledger.FormatSum(r.Window.Start(), r.Value) }).
						To(stream.NewTopic(w.release.Output+"-sums", serde.String, serde.String))
					return in
				}
				first, second := count(ahead, stores[0]), count(behind, stores[1])
				if merged {
					first.Merge(second).GroupByKey().Count("total").Queried()
				}
				return top
			}
			send := func(topic, key string, hours ...int) {
				for _, h := range hours {
					value, err := serde.Int64.Append(nil, 1)
					require.NoError(t, err)
					kafkatest.Produce(t, w.addrs,
						&kgo.Record{Topic: topic, Partition: w.partitionOf(key), Key: []byte(key), Value: value, Timestamp: hour(h).Add(time.Minute)})
				}
			}
			send(ahead, "key", 5, 6)
			send(behind, "key", 1, 2)
			w.catchUp(w.release)
			saved := w.take()
			merged = true
			w.restore(options{Savepoint: saved})
			send(ahead, "key", 5) // late: the window was emitted
			require.NoError(t, w.build(w.release, nil).RunUntilEnd(t.Context()))
			w.accept()
			var want []string
			for _, h := range []int{1, 2, 5, 6} {
				want = append(want, "key "+ledger.FormatSum(hour(h), 1))
			}
			require.Equal(t, want, slices.Sorted(slices.Values(w.results.sums)))
		})
	}
}
