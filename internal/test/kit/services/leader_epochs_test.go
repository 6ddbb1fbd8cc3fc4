package services

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// The stored position of a global table has a leader epoch, which these brokers cannot validate.
func TestGlobalTableContinuesOnBrokersWithoutOffsetForLeaderEpoch(t *testing.T) {
	addrs := kafkatest.Fake(t, kfake.SeedTopics(1, "in", "names", "out")).ListenAddrs()
	text := func(name string) stream.Topic[string, string] {
		return stream.NewTopic(name, serde.String, serde.String)
	}
	top := stream.New("app")
	top.Stream(text("in")).
		JoinGlobal(top.GlobalTable(text("names")), func(id string) string { return id }, func(_, name string) string { return name }).
		To(text("out"))
	cfg := stream.Config{Brokers: addrs, Client: []kgo.Opt{NewProxy(t, EventHubs, addrs[0]).Dialer()}, StateDir: t.TempDir(), Workers: 1,
		Logger: slog.New(slog.DiscardHandler)}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for i, name := range []string{"before", "after"} {
		kafkatest.Produce(t, addrs, &kgo.Record{Topic: "names", Key: []byte("1"), Value: []byte(name)},
			&kgo.Record{Topic: "in", Value: []byte("1")})
		app, err := top.Build(cfg)
		require.NoError(t, err)
		require.NoError(t, app.RunUntilEnd(ctx))
		output := kafkatest.ReadAll(t, addrs, "out", kgo.ReadCommitted())[0]
		require.Len(t, output, i+1)
		require.Equal(t, name, string(output[i].Value))
	}
}
