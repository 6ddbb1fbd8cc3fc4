package faults

import (
	"bytes"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
)

// The coordinator returns CONCURRENT_TRANSACTIONS while it cannot end the previous transaction. The worker logs this
// and keeps retrying.
func TestStuckPreviousTransactionIsLogged(t *testing.T) {
	simulate(t, func(t *testing.T) {
		records := input(tier.Random(t), 300)
		c := kafkatest.Fake(t)
		cluster(t, c.ListenAddrs(), records)
		var ended atomic.Bool
		c.ControlKey(int16(kmsg.InitProducerID), func(r kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			if ended.Load() || isACLProbe(r) {
				return nil, nil, false
			}
			return errorResponse(r, kerr.ConcurrentTransactions.Code), nil, true
		})
		var log apptest.Log
		cfg := configOf(c.ListenAddrs())
		cfg.TransactionTimeout, cfg.Logger = 2*time.Second, log.Logger()
		i := start(t, &instance{cfg: cfg}, (*stream.App).RunUntilEnd)
		kafkatest.Eventually(t, 20*time.Second, func() error {
			if log.Lines("an earlier transaction with this transactional ID may be stuck") == nil {
				return errors.New("the stuck transaction was not logged")
			}
			return nil
		})
		ended.Store(true)
		require.NoError(t, i.wait())
		check(t, c.ListenAddrs(), records, i.fs)
	})
}

// A batch over the client's decompression limit stops the app with an error that names the partition and the option.
func TestRecordsDecompressTooLarge(t *testing.T) {
	t.Parallel()
	addrs := kafkatest.Fake(t).ListenAddrs()
	for _, topic := range []string{"large", "small", "done"} {
		kafkatest.CreateTopic(t, addrs, topic, 1, nil)
	}
	writer := kafkatest.NewClient(t, addrs, kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	record := &kgo.Record{Topic: "large", Key: []byte("key"), Value: bytes.Repeat([]byte("0"), 200_000)}
	require.NoError(t, writer.ProduceSync(t.Context(), record).FirstErr())
	for name, build := range map[string]func(top *stream.Topology){
		"stream": func(top *stream.Topology) { top.Stream(asText("large")).To(asText("done")) },
		"table": func(top *stream.Topology) {
			self, both := func(s string) string { return s }, func(a, b string) string { return a + b }
			top.Stream(asText("small")).JoinGlobal(top.GlobalTable(asText("large")), self, both).To(asText("done"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := configOf(addrs)
			cfg.Client = []kgo.Opt{kgo.MaxDecompressBatchBytes(100_000)}
			i := start(t, &instance{cfg: cfg, top: func() *stream.Topology {
				top := stream.New(name)
				build(top)
				return top
			}}, (*stream.App).Run)
			select {
			case <-i.ended:
			case <-time.After(20 * time.Second):
				t.Fatal("the app kept running")
			}
			require.ErrorContains(t, i.err, "topic large, partition 0: ")
			require.ErrorContains(t, i.err, "kgo.MaxDecompressBatchBytes")
		})
	}
}

// A stuck transaction blocks only the tasks whose offsets it contains.
func TestPendingOffsetsBlockOnlyTheirTask(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := kafkatest.Fake(t)
		addrs := c.ListenAddrs()
		kafkatest.CreateTopic(t, addrs, "lines", 2, nil)
		kafkatest.CreateTopic(t, addrs, "done", 1, nil)
		for p := range int32(2) {
			kafkatest.Produce(t, addrs, &kgo.Record{Topic: "lines", Partition: p, Value: []byte("line")})
		}
		c.ControlKey(int16(kmsg.OffsetFetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			req := r.(*kmsg.OffsetFetchRequest)
			if !req.RequireStable || len(req.Groups) == 0 || !slices.Contains(req.Groups[0].Topics[0].Partitions, 0) {
				return nil, nil, false
			}
			resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
			topic := kmsg.NewOffsetFetchResponseGroupTopic()
			topic.Topic, topic.TopicID = req.Groups[0].Topics[0].Topic, req.Groups[0].Topics[0].TopicID
			for _, n := range req.Groups[0].Topics[0].Partitions {
				p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
				if p.Partition, p.Offset = n, -1; n == 0 {
					p.ErrorCode = kerr.UnstableOffsetCommit.Code
				}
				topic.Partitions = append(topic.Partitions, p)
			}
			group := kmsg.NewOffsetFetchResponseGroup()
			group.Group, group.Topics = req.Groups[0].Group, append(group.Topics, topic)
			resp.Groups = append(resp.Groups, group)
			return resp, nil, true
		})
		i := start(t, &instance{cfg: configOf(addrs), top: func() *stream.Topology {
			top := stream.New("job")
			top.Stream(asText("lines")).To(asText("done"))
			return top
		}}, (*stream.App).Run)
		r, ctx := reader(t, addrs)
		kafkatest.Eventually(t, 20*time.Second, func() error {
			logs, err := r.Topic(ctx, "done")
			if err == nil && len(logs[0].Records) == 0 {
				err = errors.New("nothing is processed")
			}
			return err
		})
		require.NoError(t, i.stop())
	})
}
