package steadyrate

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// quietAge is the CheckpointAge of the quotes job. Its records, calls and timers all wait longer, so their rows reach Pebble first.
const quietAge = time.Second

// quotes joins requests with their prices, approves each pair in a slow call, and counts the pairs per second. It also reports the
// requests that get no reply.
func quotes() *stream.Topology {
	top, idle := stream.New("quotes"), stream.Watermarks(watermark.Bounded(0).Idle(3*quietAge))
	messages := top.Stream(orders, idle)
	messages.Process("deadline", func(op *stream.Operator) *deadline {
		expire := func(c *stream.Context[string], key string, _ time.Time) error { c.Emit("expired " + key); return nil }
		return &deadline{op.WallTimer("expired", expire), 6 * quietAge}
	}).To(out)
	pairs := messages.Filter(func(v string) bool { return v == "request" }).
		Join("pairs", top.Stream(prices, idle), join.Within(3*quietAge), func(_, price string) string { return price })
	pairs.MapDurable("approve", 8, func(ctx context.Context, r stream.Record[string, string]) (string, error) {
		return "approved " + r.Key + " " + r.Value, sleep.For(ctx, 2*quietAge)
	}).To(out)
	pairs.GroupBy("by-price", func(price string) string { return price }).Windowed(window.Tumbling(time.Second)).Count("quoted").Final().
		MapRecord(func(r stream.Record[string, int64]) string { return fmt.Sprint("quoted ", r.Key, " ", r.Value) }).To(out)
	return top
}

// transact writes a value for each key in one transaction, all with the same timestamp.
func (w *world) transact(cl *kgo.Client, outcome kgo.TransactionEndTry, topic, value string, keys []string) {
	ctx, now := w.t.Context(), time.Now()
	require.NoError(w.t, cl.BeginTransaction())
	var records []*kgo.Record
	for _, key := range keys {
		records = append(records, &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value), Timestamp: now})
	}
	require.NoError(w.t, cl.ProduceSync(ctx, records...).FirstErr())
	require.NoError(w.t, cl.EndTransaction(ctx, outcome))
}

// An abort discards the caches, so the tasks continue from what the idle worker wrote to Pebble.
func TestQuotesHaveExactResultsAcrossIdlePeriodsAndAborts(t *testing.T) {
	simulate(t, layout{commit: 2 * ms}, func(w *world) {
		w.config = func(cfg *stream.Config) { cfg.CheckpointAge = quietAge }
		app := w.start(quotes(), stream.ExactlyOnce, &requests{})
		got, cl, want := w.results(), w.client(kgo.TransactionalID("desk")), map[string]int{}
		for round := range 5 {
			price := fmt.Sprint("p", round)
			keys := []string{price + "a", price + "b", price + "c", price + "d"}
			steps := []func(){
				func() { w.transact(cl, kgo.TryCommit, "orders", "request", keys) },
				func() { w.transact(cl, kgo.TryCommit, "prices", price, keys[:3]) },
				func() { w.transact(cl, kgo.TryCommit, "orders", "reply", keys[:2]) },
				func() {}, // the timers fire
			}
			for i, step := range steps {
				fault := kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Err: kerr.ConcurrentTransactions}
				if i == round {
					fault.Err = kerr.TransactionAbortable
				}
				injected := w.cluster.Fault(fault)
				w.transact(cl, kgo.TryAbort, "orders", "reply", keys)
				step()
				w.sleep(2 * quietAge)
				require.Positive(w.t, injected.Hits())
			}
			w.sleep(4 * quietAge)
			for _, key := range keys[:3] {
				want["approved "+key+" "+price] = 1
			}
			want["expired "+keys[2]], want["expired "+keys[3]], want["quoted "+price+" 3"] = 1, 1, 1
		}
		for _, topic := range []string{"orders", "prices"} { // closes the last window
			w.transact(cl, kgo.TryCommit, topic, "other", []string{topic})
		}
		w.sleep(5 * quietAge)
		seen := map[string]int{}
		for value, arrivals := range got.snapshot() {
			seen[value] = len(arrivals)
		}
		require.Equal(w.t, want, seen)
		require.NoError(w.t, app.Ready())
	})
}
