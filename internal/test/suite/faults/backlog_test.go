package faults

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// While a task waits for a slow input, it buffers only a bounded part of its other input and loses no records.
func TestBacklogIsBounded(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const many = 100_000
		c := kafkatest.Fake(t, kfake.NumBrokers(2)) // separate brokers give separate fetch requests
		addrs := c.ListenAddrs()
		text := func(name string) stream.Topic[string, string] {
			return stream.NewTopic(name, serde.String, serde.String)
		}
		for _, name := range []string{"large", "slow", "to"} {
			kafkatest.CreateTopic(t, addrs, name, 2, nil)
			for p := range int32(2) { // so that the first broker always receives fetches
				require.NoError(t, c.MoveTopicPartition(name, p, 0))
			}
		}
		require.NoError(t, c.MoveTopicPartition("slow", 0, 1))
		records := make([]*kgo.Record, many)
		for i := range records {
			records[i] = &kgo.Record{Topic: "large", Value: fmt.Appendf(nil, "%d", i)}
		}
		kafkatest.Produce(t, addrs, append(records, &kgo.Record{Topic: "slow", Value: []byte("at last")})...)

		slow, large, resume := c.TopicInfo("slow").TopicID, c.TopicInfo("large").TopicID, make(chan struct{})
		var requested atomic.Int64 // one more than the highest offset from which the large partition was fetched
		c.ControlKey(int16(kmsg.Fetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			req := r.(*kmsg.FetchRequest)
			for _, topic := range req.Topics {
				for _, p := range topic.Partitions {
					if topic.TopicID == large && p.Partition == 0 {
						requested.Store(max(requested.Load(), p.FetchOffset+1))
					}
				}
			}
			if len(req.Topics) > 0 && req.Topics[0].TopicID == slow && req.Topics[0].Partitions[0].Partition == 0 {
				c.SleepControl(func() { <-resume })
			}
			return nil, nil, false
		})
		cfg := configOf(addrs)
		cfg.FetchMaxBytes = 0 // the default
		i := start(t, &instance{cfg: cfg, top: func() *stream.Topology {
			top := stream.New("job")
			top.Stream(text("large")).Merge(top.Stream(text("slow"))).To(text("to"))
			return top
		}}, (*stream.App).RunUntilEnd)
		kafkatest.Eventually(t, waitTimeout, i.ready)
		<-time.After(5 * time.Second) // fetching takes no simulated time
		whileWaiting := requested.Load()
		close(resume)
		require.Positive(t, whileWaiting)
		require.Less(t, whileWaiting, int64(many/2), "the large topic was still being fetched")
		require.NoError(t, i.wait())
		r, ctx := reader(t, addrs)
		logs, err := r.Topic(ctx, "to")
		require.NoError(t, err)
		require.Len(t, logs[0].Records, many+1)
	})
}
