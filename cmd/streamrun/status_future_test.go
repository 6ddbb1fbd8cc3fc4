package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestStatusShowsFutureWatermarks(t *testing.T) {
	topics := []string{"orders", "shop-by-key-repartition"}
	addrs := kafkatest.Fake(t, kfake.SeedTopics(3, topics...)).ListenAddrs()
	future := time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)
	var offsets kadm.Offsets
	for p, w := range []int64{time.Now().UnixMilli(), future.UnixMilli(), eventtime.None} {
		meta, err := checkpoint.Meta{Partition: w, Task: w, Fired: w}.Encode()
		require.NoError(t, err)
		for _, topic := range topics {
			offsets.Add(kadm.Offset{Topic: topic, Partition: int32(p), LeaderEpoch: -1, Metadata: meta})
		}
	}
	require.NoError(t, kadm.NewClient(kafkatest.NewClient(t, addrs)).CommitAllOffsets(t.Context(), "shop", offsets))

	var out strings.Builder
	run(t.Context(), []string{"status", "shop", "--brokers", strings.Join(addrs, ",")}, &out, &out)
	require.Contains(t, out.String(), "warning    orders, partition 1: watermark 2200-01-01")
	require.Contains(t, out.String(), "restore --watermark")
	require.Equal(t, 1, strings.Count(out.String(), "warning"), out.String())
}
