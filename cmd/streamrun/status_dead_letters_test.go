package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func TestStatusCountsTheOpenDeadLettersOfItsApplication(t *testing.T) {
	addrs := kafkatest.Fake(t, kfake.SeedTopics(1, "in", "dead")).ListenAddrs()
	kafkatest.Produce(t, addrs, &kgo.Record{Topic: "in", Key: []byte("ann"), Value: []byte("ten")},
		(&dlq.Letter{App: "other"}).Edit("dead", nil, nil, time.Now()))
	top := stream.New("shop")
	top.Table(stream.NewTopic("in", serde.String, serde.Int64))
	app, err := top.Build(stream.Config{Brokers: addrs, StateDir: t.TempDir(), Workers: 1, OnError: stream.DeadLetter("dead")})
	require.NoError(t, err)
	require.NoError(t, app.RunUntilEnd(t.Context()))

	streamrun := func(args ...string) string {
		var out strings.Builder
		run(t.Context(), append(args, "--brokers", addrs[0]), &out, &out)
		return out.String()
	}
	require.Contains(t, streamrun("status", "shop"), "dead: 1 open, the oldest since 2")
	require.Contains(t, streamrun("status", "shop", "--json"), `"open": 1`)
	streamrun("dlq", "purge", "dead", "--from", "in", "--yes")
	require.Contains(t, streamrun("status", "shop"), "dead: no open dead letters")
}
