package streamtest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// A replyWaiter emits the key of each request that has no reply within a minute.
type replyWaiter struct{ timer *stream.Timer }

func newReplyWaiter(op *stream.Operator) replyWaiter {
	return replyWaiter{op.WallTimer("timeout", func(ctx *stream.Context[string], key string, _ time.Time) error {
		ctx.Emit(key)
		return nil
	})}
}

func (w replyWaiter) Process(ctx *stream.Context[string], r stream.Record[string, string]) error {
	if r.Value == "request" {
		w.timer.Set(ctx.Now().Add(time.Minute))
	} else {
		w.timer.Cancel()
	}
	return nil
}

func TestWallTimerWaitsForAStoppedWriter(t *testing.T) {
	in, out := pulseTopic("in"), pulseTopic("out")
	for _, hops := range []int{1, 2} {
		t.Run(fmt.Sprint(hops, " hops"), func(t *testing.T) {
			top := stream.New("requests")
			s := top.Stream(in)
			for hop := range hops {
				s = s.Repartition(fmt.Sprint("hop-", hop))
			}
			s.Process("wait", newReplyWaiter).To(out)
			d := streamtest.New(t, top, streamtest.Partitions(1))
			var log strings.Builder
			streamtest.CaptureLog(d, &log)

			d.Send(in, "punctual", "request", time.UnixMilli(1))
			d.Sleep(time.Minute)
			require.Equal(t, []string{"punctual"}, d.Values(out))

			d.Send(in, "answered", "request", time.UnixMilli(2))
			d.Send(in, "ignored", "request", time.UnixMilli(3))
			streamtest.WithoutFirstTask(d, func() {
				d.Send(in, "answered", "reply", time.UnixMilli(4))
				d.Sleep(2 * time.Minute)
			})
			d.Sleep(time.Second)
			require.Equal(t, []string{"ignored"}, d.Values(out))
			require.Contains(t, log.String(), "until every upstream task has reported")

			d.Send(in, "restored", "request", time.UnixMilli(5))
			streamtest.WithoutFirstTask(d, func() {
				d.Send(in, "restored", "reply", time.UnixMilli(6))
				d.Sleep(2 * time.Minute)
			})
			d.Crash()
			d.Sleep(time.Minute)
			require.Empty(t, d.Values(out), "the reply precedes the writer's first report")
		})
	}
}
