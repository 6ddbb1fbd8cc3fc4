package main

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// Only real brokers show that they store and describe the metadata by which workers confirm a pause.
func TestPauseAndResumeCoverAllInstances(t *testing.T) {
	const name = "paused-by-command"
	addrs := kafkatest.Shared(t).Addrs()
	in, out := stream.NewTopic(name+"-in", serde.String, serde.String), stream.NewTopic(name+"-out", serde.String, serde.String)
	kafkatest.CreateTopic(t, addrs, in.Name, 4, nil)
	kafkatest.CreateTopic(t, addrs, out.Name, 1, nil)
	for range 2 {
		top := stream.New(name)
		top.Stream(in).To(out)
		app, err := top.Build(stream.Config{Brokers: addrs, Workers: 1, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		apptest.Start(t, app.Run)
		kafkatest.Eventually(t, time.Minute, app.Ready)
	}
	streamrun := func(args ...string) (text string, code int) {
		var out strings.Builder
		code = run(t.Context(), append(args, "--brokers", addrs[0]), &out, &out)
		return out.String(), code
	}
	awaitStatus := func(want string) (text string) {
		kafkatest.Eventually(t, time.Minute, func() error {
			var code int
			if text, code = streamrun("status", name); code != 0 || !strings.Contains(text, want) {
				return errors.New(text)
			}
			return nil
		})
		return text
	}

	text, code := streamrun("pause", name)
	require.Zero(t, code, text)
	for p := range int32(4) {
		kafkatest.Produce(t, addrs, &kgo.Record{Topic: in.Name, Partition: p, Value: []byte("waits")})
	}
	require.Contains(t, awaitStatus("lag        4 offsets"), "paused     since 2")
	text, _ = streamrun("status", name, "--json")
	require.Contains(t, text, `"paused": "2`)

	text, code = streamrun("resume", name)
	require.Zero(t, code, text)
	require.NotContains(t, awaitStatus("lag        0 offsets"), "paused     since")

	text, code = streamrun("pause", name+"-misspelled")
	require.Equal(t, 1, code)
	require.Contains(t, text, "the name is wrong")
}
