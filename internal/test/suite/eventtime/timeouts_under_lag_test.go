package eventtime

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// A paymentTimeout emits the key of an order that is not paid within eight seconds.
type paymentTimeout struct{ timer *stream.Timer }

func newPaymentTimeout(op *stream.Operator) paymentTimeout {
	return paymentTimeout{op.WallTimer("timeout", emitKey)}
}

func (p paymentTimeout) Process(ctx *stream.Context[string], r stream.Record[string, string]) error {
	switch r.Value {
	case "order":
		p.timer.Set(ctx.Now().Add(8 * time.Second))
	case "paid":
		p.timer.Cancel()
	}
	return nil
}

// unpaidOrders takes some time for each record with the value "slow", before some repartition topics or after them.
func unpaidOrders(hops int, lagsUpstream bool, each time.Duration) *stream.Topology {
	top := stream.New("job")
	s, delay := top.Stream(left), slow(each, "slow")
	if lagsUpstream {
		s = s.Map(delay)
	}
	for hop := range hops {
		s = s.Repartition(fmt.Sprint("hop", hop))
	}
	if !lagsUpstream {
		s = s.Map(delay)
	}
	s.Process("timeout", newPaymentTimeout).To(out)
	return top
}

// repeat writes n equal records to a partition of the topic left.
func (w *world) repeat(n int, partition int32, value string, at time.Time) {
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = into(partition, record(left, "other", value, at))
	}
	w.write(records...)
}

func (w *world) placeOrders() {
	w.write(record(left, "paid", "order", time.Now()), record(left, "unpaid", "order", time.Now()))
	require.Empty(w.t, w.output(3*time.Second))
}

func TestTimeoutWaitsForLagButNotForever(t *testing.T) {
	for _, c := range []struct {
		hops         int
		lagsUpstream bool
	}{{0, true}, {1, true}, {1, false}, {2, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			simulate(t, 1, func(t *testing.T, w *world) {
				w.start(unpaidOrders(c.hops, c.lagsUpstream, 100*time.Millisecond))
				w.placeOrders()
				w.repeat(200, 0, "slow", time.Now())
				w.write(record(left, "paid", "paid", time.Now()))
				var timedOut []string
				for range 35 { // the lag stays at 20 s
					w.repeat(10, 0, "slow", time.Now())
					timedOut = append(timedOut, w.output(time.Second)...)
				}
				require.Equal(t, []string{"unpaid"}, timedOut)
			})
		})
	}
}

// openTransaction leaves a transaction open in partition 0 of the topic left, and returns the function that commits it.
func (w *world) openTransaction() (commit func()) {
	producer := w.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.TransactionalID("open"), kgo.TransactionTimeout(5*time.Minute))
	require.NoError(w.t, producer.BeginTransaction())
	require.NoError(w.t, producer.ProduceSync(context.Background(), record(left, "other", "hidden", time.Now())).FirstErr())
	return func() { require.NoError(w.t, producer.EndTransaction(context.Background(), kgo.TryCommit)) }
}

func TestTimeoutWaitsForReplyBehindOpenTransaction(t *testing.T) {
	simulate(t, 1, func(t *testing.T, w *world) {
		w.start(unpaidOrders(0, true, 0))
		w.placeOrders()
		commit := w.openTransaction()
		w.write(record(left, "paid", "paid", time.Now()))
		require.Empty(t, w.output(70*time.Second))
		require.Contains(t, w.log.String(), "whether a producer has left a transaction open")
		commit()
		require.Equal(t, []string{"unpaid"}, w.output(time.Second))
	})
}

func TestTimeoutWaitsAfterOneSlowCall(t *testing.T) {
	simulate(t, 1, func(t *testing.T, w *world) {
		w.start(unpaidOrders(1, true, 20*time.Second))
		w.placeOrders()
		w.write(record(left, "other", "slow", time.Now()), record(left, "paid", "paid", time.Now()))
		require.Equal(t, []string{"unpaid"}, w.output(25*time.Second))
	})
}

// The task upstream has no lag until it blocks, and then cannot report any.
func TestTimeoutWaitsForUpstreamTaskThatHasJustBlocked(t *testing.T) {
	for hops := 1; hops <= 2; hops++ {
		simulate(t, 1, func(t *testing.T, w *world) {
			w.cfg.Workers = hops + 1 // one for each task
			w.start(unpaidOrders(hops, true, 7*time.Second))
			w.placeOrders()
			w.write(record(left, "other", "slow", time.Now()), record(left, "paid", "paid", time.Now()))
			require.Equal(t, []string{"unpaid"}, w.output(15*time.Second))
		})
	}
}

func TestTimeoutAfterRepartitionIsAboutASecondLate(t *testing.T) {
	simulate(t, 2, func(t *testing.T, w *world) {
		w.start(unpaidOrders(1, true, 0))
		require.Empty(t, w.output(5*time.Second))
		w.write(record(left, "unpaid", "order", time.Now()))
		require.Empty(t, w.output(8*time.Second))
		require.Equal(t, []string{"unpaid"}, w.output(2*time.Second))
	})
}

func TestTimerThatRecordsCancelWaitsForABusyKey(t *testing.T) {
	simulate(t, 1, func(t *testing.T, w *world) {
		w.start(unpaidOrders(0, true, 100*time.Millisecond))
		w.write(record(left, "first", "order", time.Now()), record(left, "first", "paid", time.Now()))
		w.placeOrders()
		for range 200 {
			w.write(record(left, "paid", "slow", time.Now()))
		}
		w.write(record(left, "paid", "paid", time.Now()))
		require.Equal(t, []string{"unpaid"}, w.output(30*time.Second))
	})
}

// A batcher takes 10 ms for each record, and emits the number of records a second after the first.
type batcher struct {
	size  *state.Value[int]
	flush *stream.Timer
}

func (b *batcher) Process(ctx *stream.Context[string], r stream.Record[string, string]) error {
	<-time.After(10 * time.Millisecond)
	size, hasBegun := b.size.Get()
	if b.size.Set(size + 1); !hasBegun {
		b.flush.Set(ctx.Now().Add(time.Second))
	}
	return nil
}

func TestBatchesAndSchedulesContinueOnBacklog(t *testing.T) {
	simulate(t, 1, func(t *testing.T, w *world) {
		var ticks atomic.Int64
		top := stream.New("job")
		top.Stream(left).Process("batch", func(op *stream.Operator) *batcher {
			b := &batcher{size: op.Value[int]("size")}
			b.flush = op.WallTimer("flush", func(ctx *stream.Context[string], _ string, _ time.Time) error {
				size, _ := b.size.Get()
				ctx.Emit(fmt.Sprint(size))
				b.size.Clear()
				return nil
			})
			op.WallSchedule("tick", time.Second, func(*stream.TaskContext[string, string], time.Time) error {
				ticks.Add(1)
				return nil
			})
			return b
		}).To(out)
		w.write(record(left, "single", "its timer waits", time.Now()))
		w.repeat(1200, 0, "x", time.Now())
		w.start(top)
		require.Len(t, w.output(10*time.Second), 7, "each batch takes a second and 32 more records")
		require.InDelta(t, 10, ticks.Load(), 1)
	})
}

// A taskBatcher is a batcher for all keys together. The timer belongs to the first key of a batch.
type taskBatcher struct {
	size  *state.Map[string, int]
	flush *stream.Timer
}

func (b *taskBatcher) Process(ctx *stream.Context[string], _ stream.Record[string, string]) error {
	<-time.After(10 * time.Millisecond)
	size, hasBegun := b.size.Get("all")
	if b.size.Put("all", size+1); !hasBegun {
		b.flush.Set(ctx.Now().Add(time.Second))
	}
	return nil
}

func TestBatchOfSeveralKeysContinuesOnBacklog(t *testing.T) {
	for _, isShared := range []bool{false, true} {
		simulate(t, 1, func(t *testing.T, w *world) {
			top := stream.New("job")
			declare := func(op *stream.Operator) *state.Map[string, int] { return op.TaskMap[string, int]("size") }
			if isShared {
				shared := top.SharedMap[string, int]("size")
				declare = func(op *stream.Operator) *state.Map[string, int] { return op.Shared(shared) }
			}
			top.Stream(left).Process("batch", func(op *stream.Operator) *taskBatcher {
				b := &taskBatcher{size: declare(op)}
				b.flush = op.WallTimer("flush", func(ctx *stream.Context[string], _ string, _ time.Time) error {
					size, _ := b.size.Get("all")
					ctx.Emit(fmt.Sprint(size))
					b.size.Clear()
					return nil
				})
				return b
			}).To(out)
			w.writeDistinctKeys(1200)
			w.start(top)
			require.GreaterOrEqual(t, len(w.output(10*time.Second)), 8)
		})
	}
}

// A countingTimeout is a paymentTimeout that keeps statistics for its task.
type countingTimeout struct {
	paymentTimeout
	counts *state.Map[string, int]
}

func (p countingTimeout) Process(ctx *stream.Context[string], r stream.Record[string, string]) error {
	n, _ := p.counts.Get(r.Value)
	p.counts.Put(r.Value, n+1)
	return p.paymentTimeout.Process(ctx, r)
}

func TestTimeoutBesideTaskMapWaitsForLag(t *testing.T) {
	simulate(t, 1, func(t *testing.T, w *world) {
		top := stream.New("job")
		top.Stream(left).Map(slow(100*time.Millisecond, "slow")).Process("timeout", func(op *stream.Operator) countingTimeout {
			return countingTimeout{newPaymentTimeout(op), op.TaskMap[string, int]("counts")}
		}).To(out)
		w.start(top)
		w.write(record(left, "first", "order", time.Now()), record(left, "first", "paid", time.Now()))
		w.placeOrders()
		w.repeat(200, 0, "slow", time.Now())
		w.write(record(left, "paid", "paid", time.Now()))
		require.Equal(t, []string{"unpaid"}, w.output(25*time.Second))
	})
}
