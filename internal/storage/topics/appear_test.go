package topics_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// keeperOf returns the keeper of the topics of top.
func keeperOf(t *testing.T, addrs []string, top *stream.Topology, log slog.Handler) *topics.Keeper {
	t.Helper()
	plan, err := hooks.PlanOf(top, "")
	require.NoError(t, err)
	admin := kadm.NewClient(kafkatest.NewClient(t, addrs))
	return &topics.Keeper{Admin: admin, Catalog: client.NewCatalog(admin), Plan: plan, Log: slog.New(log), Replication: -1}
}

// onLog is a log that does something at each message.
type onLog struct {
	slog.Handler
	do func()
}

func (l onLog) Enabled(context.Context, slog.Level) bool      { return true }
func (l onLog) Handle(_ context.Context, _ slog.Record) error { l.do(); return nil }

// A topic that was created a moment ago may not be known to the broker that an
// application asks: seen on a busy machine, 1.1 s after its creation.
func TestTopicThatAppearsLate(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "in", 1, nil)
	top := stream.New("app")
	top.Stream(stream.NewTopic("in", serde.String, serde.String)).To(stream.NewTopic("out", serde.String, serde.String))
	said := 0
	keeper := keeperOf(t, addrs, top, onLog{slog.DiscardHandler, func() {
		said++
		kafkatest.CreateTopic(t, addrs, "out", 3, nil)
	}})
	_, err := keeper.Prepare(t.Context())
	require.NoError(t, err)
	require.Equal(t, 1, said, "nobody was told of the wait, or again and again")
}

// The leader of a new topic may hear of it later than the broker that says who leads it: seen in a cluster of three, when its
// first instances started together.
func TestLeaderThatHearsLate(t *testing.T) {
	cluster := kafkatest.Fake(t)
	addrs := cluster.ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "in", 1, nil)
	kafkatest.CreateTopic(t, addrs, "out", 1, nil)
	top := stream.New("app")
	top.Stream(stream.NewTopic("in", serde.String, serde.String)).GroupByKey().Count("counts").Updates().
		To(stream.NewTopic("out", serde.String, serde.Int64))
	keeper := keeperOf(t, addrs, top, slog.DiscardHandler)
	keeper.Inventory = &inventory.Log{Topic: inventory.TopicOf("app"), Options: []kgo.Opt{kgo.SeedBrokers(addrs...)}}
	refused := 0
	cluster.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
		asked := req.(*kmsg.ListOffsetsRequest)
		if refused == 4 || asked.Topics[0].Topic != keeper.Inventory.Topic {
			cluster.KeepControl()
			return nil, nil, false
		}
		cluster.KeepControl()
		refused++
		resp := asked.ResponseKind().(*kmsg.ListOffsetsResponse)
		part := kmsg.NewListOffsetsResponseTopicPartition()
		part.ErrorCode = kerr.UnknownTopicOrPartition.Code
		topic := kmsg.NewListOffsetsResponseTopic()
		topic.Topic, topic.Partitions = keeper.Inventory.Topic, append(topic.Partitions, part)
		resp.Topics = append(resp.Topics, topic)
		return resp, nil, true
	})
	_, err := keeper.Prepare(t.Context())
	require.NoError(t, err)
	require.Equal(t, 4, refused)
}
