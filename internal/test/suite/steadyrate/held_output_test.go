package steadyrate

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// One job copies orders in commit intervals that last longer than the idle timeout of a second job, which counts them together with prices.
// Only the open transaction tells the second job that more orders are coming.
func TestLongCommitIntervalKeepsTheOutputFromSeemingIdle(t *testing.T) {
	const idleTimeout, size = time.Second, 200 * ms
	var calls atomic.Int64
	oneSlowCall := func(ctx context.Context, order string) (string, error) {
		if calls.Add(1) == int64(7*time.Second/every)+10 {
			return order, sleep.For(ctx, 3*idleTimeout)
		}
		return order, nil
	}
	for name, c := range map[string]struct {
		interval time.Duration
		job      func(records) records
	}{
		"by its setting": {2 * idleTimeout, func(s records) records { return s }},
		"by a slow call": {commitInterval, func(s records) records { return s.MapAsync(16, oneSlowCall) }},
	} {
		t.Run(name, func(t *testing.T) {
			copying, counting := stream.New("copying"), stream.New("counting")
			c.job(copying.Stream(orders)).To(out)
			var windows atomic.Int64
			idle := stream.Watermarks(watermark.Bounded(size).Idle(idleTimeout))
			counting.Stream(out, idle).Merge(counting.Stream(prices, idle)).GroupByKey().Windowed(window.Tumbling(size)).Count("n").Final().
				MapRecord(func(r stream.Record[string, int64]) int64 {
					if windows.Add(1) > 1 { // the input begins within the first
						assert.EqualValues(t, 2*size/every, r.Value, "window %d", windows.Load())
					}
					return r.Value
				}).To(stream.NewTopic("counts", serde.String, serde.Int64))
			simulate(t, layout{}, func(w *world) {
				_, err := kadm.NewClient(w.client()).CreateTopic(w.t.Context(), 1, 1, nil, "counts")
				require.NoError(w.t, err)
				w.config = func(cfg *stream.Config) { cfg.CommitInterval = c.interval }
				w.start(copying, stream.ExactlyOnce, &requests{})
				go produce(w.t.Context(), w.client(), every)
				w.sleep(5 * time.Second)
				w.config = nil
				w.start(counting, stream.ExactlyOnce, &requests{})
				w.sleep(12 * time.Second)
			})
			require.Greater(t, windows.Load(), int64(14*time.Second/size))
		})
	}
}
