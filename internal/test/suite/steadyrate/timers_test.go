package steadyrate

import (
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// A deadline sets a wall-clock timer for a request, and cancels it for the reply.
type deadline struct {
	timer *stream.Timer
	after time.Duration
}

func (p *deadline) Process(_ *stream.Context[string], r stream.Record[string, string]) error {
	switch r.Value {
	case "request":
		p.timer.Set(time.Now().Add(p.after))
	case "reply":
		p.timer.Cancel()
	}
	return nil
}

// The request starts a commit. During it, the client buffers one response, which lacks the reply.
func TestEarlyCommitDoesNotFireATimerThatWasCanceledInTime(t *testing.T) {
	for name, interval := range map[string]time.Duration{"early commits": commitInterval, "no early commits": credit} {
		t.Run(name, func(t *testing.T) {
			var fired atomic.Int64
			top := stream.New("deadlines")
			top.Stream(orders).Process("deadline", func(op *stream.Operator) *deadline {
				expire := func(*stream.Context[string], string, time.Time) error { fired.Add(1); return nil }
				return &deadline{op.WallTimer("expired", expire), 40 * ms}
			}).To(out)
			simulate(t, layout{distances: [3]time.Duration{2 * ms}, commit: 50 * ms}, func(w *world) {
				w.config = withInterval(interval)
				w.start(top, stream.ExactlyOnce, &requests{})
				cl := w.client()
				for n := range 5 {
					w.sleep(2 * credit)
					for _, value := range []string{"request", "other", "reply"} {
						r := &kgo.Record{Topic: "orders", Key: []byte(strconv.Itoa(n)), Value: []byte(value)}
						require.NoError(w.t, cl.ProduceSync(w.t.Context(), r).FirstErr())
						w.sleep(5 * ms)
					}
				}
				w.sleep(credit)
				require.Zero(w.t, fired.Load(), "each reply was acknowledged 30 ms before its deadline")
			})
		})
	}
}

// A heartbeat sets a wall-clock timer that repeats.
type heartbeat struct{ timer *stream.Timer }

func (p *heartbeat) Process(*stream.Context[string], stream.Record[string, string]) error {
	p.timer.Every(50 * ms)
	return nil
}

// The idleness check reports the high watermark, so the records of an open transaction look like a backlog.
func TestOpenTransactionInOneInputDoesNotDelayOtherTasks(t *testing.T) {
	const commit = 80 * ms
	for _, open := range []bool{false, true} {
		t.Run("open="+strconv.FormatBool(open), func(t *testing.T) {
			top := copying()
			top.Stream(prices, stream.Watermarks(watermark.Bounded(0).Idle(time.Second))).Process("beat", func(op *stream.Operator) *heartbeat {
				return &heartbeat{op.WallTimer("beat", func(*stream.Context[string], string, time.Time) error { return nil })}
			}).To(out)
			simulate(t, layout{commit: commit}, func(w *world) {
				w.start(top, stream.ExactlyOnce, &requests{})
				p, ctx := w.probe(), w.t.Context()
				price := func() *kgo.Record { return &kgo.Record{Topic: "prices", Key: []byte("k"), Value: []byte("v")} }
				require.NoError(w.t, p.cl.ProduceSync(ctx, price()).FirstErr())
				if open {
					cl := w.client(kgo.TransactionalID("import"), kgo.TransactionTimeout(time.Minute))
					require.NoError(w.t, cl.BeginTransaction())
					require.NoError(w.t, cl.ProduceSync(ctx, price()).FirstErr())
				}
				w.sleep(2 * credit)
				p.send(20, 730*ms)
				require.LessOrEqual(w.t, slices.Max(p.latencies()), commitInterval+2*commit)
			})
		})
	}
}
