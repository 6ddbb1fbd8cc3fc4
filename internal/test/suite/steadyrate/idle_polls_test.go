package steadyrate

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// quiet is long enough for a job to write its rows to Pebble, and to become idle.
const quiet = 15 * time.Second

// polls counts those that can wait. A worker also polls with a canceled context, to block rebalances.
type polls struct{ atomic.Int64 }

func (p *polls) OnPollStart(ctx context.Context) {
	if ctx != nil && ctx.Err() == nil {
		p.Add(1)
	}
}

func TestIdleJobPollsRarelyUnlessItNeedsTheClock(t *testing.T) {
	last := func(_, v string) string { return v }
	for name, c := range map[string]struct {
		job         func(*stream.Topology) records
		least, most int64 // polls per second
	}{
		"copy": {func(top *stream.Topology) records { return top.Stream(orders) }, 4, 8},
		"aggregate": {func(top *stream.Topology) records {
			top.AnyOrder("last")
			return top.Stream(orders).GroupBy("all", func(string) string { return "all" }).Reduce("last", last).Updates()
		}, 4, 8},
		"idle timeout": {func(top *stream.Topology) records {
			return top.Stream(orders, stream.Watermarks(watermark.Bounded(0).Idle(time.Hour)))
		}, 19, 25},
	} {
		t.Run(name, func(t *testing.T) {
			top := stream.New("idle")
			c.job(top).To(out)
			simulate(t, layout{}, func(w *world) {
				var count polls
				w.config = func(cfg *stream.Config) { cfg.Client = append(cfg.Client, kgo.WithHooks(&count)) }
				w.start(top, stream.ExactlyOnce, &requests{})
				p := w.probe()
				p.send(6, quiet+37*ms)
				require.LessOrEqual(w.t, slices.Max(p.latencies()[1:]), 5*ms) // the first result also waits for topic metadata

				const seconds = 10
				before := count.Load()
				w.sleep(seconds * time.Second)
				perSecond := (count.Load() - before) / seconds
				require.True(w.t, c.least <= perSecond && perSecond <= c.most, "%d polls per second", perSecond)
			})
		})
	}
}

func TestTimersOfAnIdleJobFireOnTime(t *testing.T) {
	var latest atomic.Int64
	top := stream.New("deadlines")
	top.Stream(orders).Process("deadline", func(op *stream.Operator) *deadline {
		expire := func(_ *stream.Context[string], _ string, due time.Time) error {
			latest.Store(max(latest.Load(), int64(time.Since(due)), 1))
			return nil
		}
		return &deadline{op.WallTimer("expired", expire), quiet + 37*ms}
	}).To(out)
	simulate(t, layout{}, func(w *world) {
		w.start(top, stream.ExactlyOnce, &requests{})
		request := &kgo.Record{Topic: "orders", Key: []byte("k"), Value: []byte("request")}
		require.NoError(w.t, w.client().ProduceSync(w.t.Context(), request).FirstErr())
		w.sleep(2 * quiet)
		require.Positive(w.t, latest.Load())
		require.LessOrEqual(w.t, time.Duration(latest.Load()), 55*ms)
	})
}
