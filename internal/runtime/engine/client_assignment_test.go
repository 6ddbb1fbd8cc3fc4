package engine_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// slowToAssign is a logger that delays the client after the balancer has received an assignment, long enough for a task
// to open before the client applies it.
type slowToAssign struct{}

func (slowToAssign) Level() kgo.LogLevel { return kgo.LogLevelInfo }
func (slowToAssign) Log(_ kgo.LogLevel, msg string, _ ...any) {
	if msg == "new group session begun" {
		<-time.After(500 * time.Millisecond)
	}
}

// A task must not start before the client has been assigned its partitions and paused them, or they would never be
// resumed.
func TestTaskWaitsForClientAssignment(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	in, out := stream.NewTopic("in", serde.String, serde.String), stream.NewTopic("out", serde.String, serde.Int64)
	kafkatest.CreateTopic(t, addrs, in.Name, 2, nil)
	kafkatest.CreateTopic(t, addrs, out.Name, 1, nil)
	for p := range int32(2) {
		kafkatest.Produce(t, addrs, &kgo.Record{Topic: in.Name, Partition: p, Value: []byte("word")})
	}
	top := stream.New("slow")
	top.Stream(in).GroupBy("words", stream.Identity).Count("counts").Updates().To(out)
	app, err := top.Build(stream.Config{Brokers: addrs, StateDir: t.TempDir(), Workers: 1, Client: []kgo.Opt{kgo.WithLogger(slowToAssign{})}})
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	require.NoError(t, app.RunUntilEnd(ctx))
	require.NoError(t, ctx.Err(), "the run did not end")
}
