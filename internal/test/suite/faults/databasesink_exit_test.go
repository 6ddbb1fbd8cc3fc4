package faults

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// The goroutine that reports database failures also polls the changelog's offsets. The row is rejected while that poll is
// blocked, so the bounded run reaches its end before the failure is reported.
//
//weir:race
func TestBoundedRunReturnsRejectionDuringLagPoll(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.Fake(t)
	addrs := cluster.ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "text", 1, nil)
	more(t, addrs, 0, 1)
	var writing atomic.Bool
	polling := make(chan struct{})
	var blocked atomic.Bool
	cluster.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
		const logStart = -2
		for _, topic := range req.(*kmsg.ListOffsetsRequest).Topics {
			if writing.Load() && topic.Topic == "job-rows-changelog" && topic.Partitions[0].Timestamp == logStart && !blocked.Swap(true) {
				close(polling)
				cluster.SleepControl(func() { <-t.Context().Done() })
			}
		}
		return nil, nil, false
	})
	db := streamtest.NewDatabase[string, string]()
	db.Before = func([]stream.Record[string, string]) error {
		writing.Store(true)
		select {
		case <-polling:
		case <-t.Context().Done():
		}
		return stream.Permanent(errors.New("duplicate key"))
	}
	app := start(t, &instance{cfg: configOf(addrs), top: copied(db, stream.Fail())}, (*stream.App).RunUntilEnd)
	require.ErrorContains(t, app.wait(), "duplicate key")
	require.Empty(t, db.Records())
}

//weir:race
func TestRunReturnsRejectionDuringShutdown(t *testing.T) {
	t.Parallel()
	db := streamtest.NewDatabase[string, string]()
	ctx, shutdown := context.WithCancel(t.Context())
	defer shutdown()
	db.Before = func([]stream.Record[string, string]) error {
		shutdown()
		return stream.Permanent(errors.New("duplicate key"))
	}
	app := start(t, &instance{cfg: configOf(texts(t, 1)), top: copied(db, stream.Fail())},
		func(app *stream.App, _ context.Context) error { return app.Run(ctx) })
	require.ErrorContains(t, app.wait(), "duplicate key")
}
