package worker

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// consumerOf returns a client that fetches the only partition of a topic.
func consumerOf(t *testing.T, addrs []string, topic string) *client.Client {
	admin := kafkatest.NewClient(t, addrs)
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), admin)
	require.NoError(t, err)
	balancer, err := assignor.New(assignor.Config{Instance: "a", Topology: []assignor.SubTopology{{Topics: []string{topic}, Partitions: 1}}})
	require.NoError(t, err)
	assigned := make(chan map[string][]int32, 1)
	c, err := client.New(client.Config{
		Context: t.Context(), Common: []kgo.Opt{kgo.SeedBrokers(addrs...), kgo.Dialer(kafkatest.Dial)},
		Group: "app", Instance: "a.0", Balancer: balancer, Topics: []string{topic},
		Catalog: client.NewCatalog(kadm.NewClient(admin)), Brokers: client.NewCapabilities(admin, versions),
		SessionTimeout: 10 * time.Second, TransactionTimeout: 30 * time.Second, FetchMaxBytes: 1 << 20, BufferBytes: 8 << 20,
		Assigned: func(added map[string][]int32) { assigned <- added }, Blocked: func() {},
	})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	c.Unpause(<-assigned)
	return c
}

func TestWokenPollTakesBufferedRecords(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		addrs := kafkatest.Fake(t, kfake.SeedTopics(1, "in")).ListenAddrs()
		kafkatest.Produce(t, addrs, &kgo.Record{Topic: "in", Value: []byte("1")})
		c := consumerOf(t, addrs, "in")
		require.Eventually(t, func() bool { return c.Kgo().BufferedFetchRecords() == 1 }, time.Minute, time.Millisecond)

		w := New(Config{Plan: &graph.Plan{}, Log: slog.New(slog.DiscardHandler)})
		w.setSession(&session{client: c, ctx: t.Context()})
		w.Wake()
		require.Equal(t, 1, w.fetcher.awaitFetch(t.Context(), time.Minute, noLimit).NumRecords())
	})
}
