package streamtest_test

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func asyncHalf(ctx context.Context, n int64) (int64, error) {
	if n == 13 {
		panic("unlucky")
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	return half(n)
}

func asyncNumbered(_ context.Context, n numbered) (numbered, error) { return n, nil }

func asyncIdentity(_ context.Context, n int64) (int64, error) { return n, nil }

func init() { maps.Copy(topologies, processTopologies) }

var processTopologies = map[string]func() *stream.Topology{
	"map-async": of(func(s numbers) { s.MapAsync(3, asyncHalf).To(out) }),
	"map-async-skip": of(func(s numbers) {
		s.OnError(stream.Skip()).MapAsync(3, asyncHalf).To(out)
	}),
	"map-async-dead-letter": of(func(s numbers) {
		s.OnError(stream.DeadLetter("dlq")).MapAsync(2, asyncHalf).To(out)
	}),
	"map-async-retry": func() *stream.Topology {
		top := stream.New("app")
		tries := map[int64]int64{}
		top.Stream(in).OnError(stream.Skip().Retry(2, time.Second)).MapAsync(3, func(_ context.Context, n int64) (int64, error) {
			if tries[n]++; tries[n] < n {
				return 0, fmt.Errorf("attempt %d", tries[n])
			}
			return tries[n], nil
		}).To(out)
		return top
	},
	"map-async-windows": of(func(s numbers) {
		s.MapAsync(2, asyncIdentity).GroupByKey().Windowed(window.Tumbling(millis(10))).Reduce("sums", sum).Final().
			MapRecord(func(r number) int64 { return r.Value }).MapAsync(2, asyncIdentity).To(out)
	}),
	"partition-by": of(func(s numbers) {
		first := func(key string, n int) int { return int(key[0]-'0') - n + 3 }
		s.OnError(stream.Skip()).Repartition("by-digit", stream.Partitions(3), stream.PartitionBy("digit", first)).
			MapRecord(func(r number) string { return fmt.Sprintf("partition %d", r.Origin.Partition) }).To(words)
	}),
	"series":             histories,
	"schedule":           func() *stream.Topology { return tallies() },
	"script":             scripted(0),
	"script-ttl":         scripted(10),
	"script-skip":        scripted(0, stream.OnError(stream.Skip())),
	"script-dead-letter": scripted(0, stream.OnError(stream.DeadLetter("dlq"))),
}
