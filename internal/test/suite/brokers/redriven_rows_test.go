package brokers

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// Both ann=10 and bob=10 fail in partition 0, and ann=20 reaches a compacted sink. In partition 1, it is in the second segment, which the
// broker does not search, because the first has had a recent record that was deleted.
func TestRedriveFindsTheLaterRow(t *testing.T) {
	t.Parallel()
	const segmentBytes = 1 << 20
	addrs, now := kafkatest.Shared(t).Addrs(), time.Now()
	halfSegment := []kgo.RecordHeader{{Key: "padding", Value: make([]byte, segmentBytes/2)}}
	for partition := range int32(2) {
		t.Run(fmt.Sprint("partition ", partition), func(t *testing.T) {
			t.Parallel()
			name := fmt.Sprint("rows", partition)
			in, out, failed := name+"-in", name+"-out", name+"-failed"
			kafkatest.CreateTopic(t, addrs, in, 2, map[string]string{"segment.bytes": fmt.Sprint(segmentBytes)})
			kafkatest.CreateTopic(t, addrs, out, 1, map[string]string{"cleanup.policy": "compact"})
			kafkatest.CreateTopic(t, addrs, failed, 1, nil)
			cl := kafkatest.NewClient(t, addrs, kgo.DefaultProduceTopic(in), kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.ProducerBatchCompression(kgo.NoCompression()))
			for _, r := range []*kgo.Record{
				{Key: []byte("ann"), Value: []byte("10"), Timestamp: now.Add(-time.Minute)},
				{Key: []byte("bob"), Value: []byte("10"), Timestamp: now.Add(-time.Minute)},
				{Partition: 1, Key: []byte("deleted"), Value: []byte("1"), Timestamp: now},
				{Partition: 1, Key: []byte("old"), Value: []byte("1"), Timestamp: now.Add(-time.Hour), Headers: halfSegment},
				{Partition: partition, Key: []byte("ann"), Value: []byte("20"), Timestamp: now, Headers: halfSegment},
			} {
				require.NoError(t, cl.ProduceSync(t.Context(), r).FirstErr())
			}
			deleted := kadm.Offsets{}
			deleted.AddOffset(in, 1, 1, -1)
			_, err := kadm.NewClient(cl).DeleteRecords(t.Context(), deleted)
			require.NoError(t, err)
			run := func(bad string) {
				top := stream.New(name)
				top.Stream(text(in), stream.OnError(stream.DeadLetter(failed))).TryMap(func(v string) (string, error) {
					if v == bad {
						return "", errors.New("rejected")
					}
					return v, nil
				}).To(text(out))
				newApp(t, addrs, "").runUntilEnd(t, top)
			}

			run("10")
			result, err := dlq.RedriveAll(t.Context(), kafkatest.NewClient(t, addrs), failed, dlq.RedriveOptions{})
			require.NoError(t, err)
			require.Equal(t, dlq.RedriveResult{Redriven: 1, ByTopic: map[string]int{in: 1}, Refused: 1, Outdated: 1}, result)
			run("")
			require.ElementsMatch(t, []string{"old=1", "ann=20", "bob=10"}, read(t, addrs, out))
		})
	}
}
