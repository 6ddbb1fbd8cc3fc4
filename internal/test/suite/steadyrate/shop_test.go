package steadyrate

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// results collects the committed values of the topic out, and when each arrived.
type results struct {
	mu sync.Mutex
	at map[string][]time.Time
}

func (w *world) results() *results {
	r := &results{at: map[string][]time.Time{}}
	cl := w.client(kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	go func() {
		for ctx := w.t.Context(); ctx.Err() == nil; {
			cl.PollFetches(ctx).EachRecord(func(rec *kgo.Record) {
				r.mu.Lock()
				defer r.mu.Unlock()
				r.at[string(rec.Value)] = append(r.at[string(rec.Value)], time.Now())
			})
		}
	}()
	return r
}

func (r *results) snapshot() map[string][]time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.at)
}

// checkout returns a saga whose steps succeed at once.
func checkout(steps int) saga.Saga[string] {
	s := saga.Saga[string]{Name: "checkout", Replies: "replies"}
	succeed := saga.Call(func(_ context.Context, _ saga.Command, order string) (string, error) { return order, nil })
	for i := range steps {
		s.Steps = append(s.Steps, saga.Step[string]{Name: "step" + strconv.Itoa(i), Do: succeed, Undo: succeed})
	}
	return s
}

func reportCompleted(statuses stream.Stream[string, saga.Status[string]]) {
	statuses.Filter(func(s saga.Status[string]) bool { return s.Phase == saga.Completed }).
		Map(func(s saga.Status[string]) string { return "shipped " + s.Data }).To(out)
}

// shop prices each order, runs a saga for it, and counts the orders per price and second.
func shop(ctx context.Context) *stream.Topology {
	top, idle := stream.New("shop"), stream.Watermarks(watermark.Bounded(time.Second).Idle(10*time.Second))
	priced := top.Stream(orders, idle).LeftJoinTable(top.Table(prices), func(order string, price *string) string {
		if _ = sleep.For(ctx, ms); price == nil {
			return order + " unknown"
		}
		return order + " " + *price
	})
	reportCompleted(checkout(2).Run(top, priced))
	priced.GroupBy("by-price", func(v string) string { return strings.Fields(v)[1] }).
		Windowed(window.Tumbling(time.Second)).Count("sales").Final().
		MapRecord(func(r stream.Record[string, int64]) string {
			return fmt.Sprint("sales ", r.Key, " ", r.Time.Unix(), " ", r.Value)
		}).To(out)
	return top
}

// A customer writes prices, and orders in transactions, and predicts the results of the shop.
type customer struct {
	w             *world
	plain, ledger *kgo.Client
	orders        int
	shipped       []string
	sales         map[string]int
}

// buy writes n prices, and 60 ms later an order for each.
func (c *customer) buy(n int, outcome kgo.TransactionEndTry) {
	ctx, first := c.w.t.Context(), c.orders
	price := func(i int) string { return "p" + strconv.Itoa(i%3) }
	for i := first; i < first+n; i++ {
		c.plain.Produce(ctx, &kgo.Record{Topic: "prices", Key: fmt.Append(nil, i), Value: []byte(price(i))}, nil)
	}
	require.NoError(c.w.t, c.plain.Flush(ctx))
	c.w.sleep(60 * ms)
	require.NoError(c.w.t, c.ledger.BeginTransaction())
	for i := first; i < first+n; i++ {
		c.ledger.Produce(ctx, &kgo.Record{Topic: "orders", Key: fmt.Append(nil, i), Value: fmt.Append(nil, i)}, nil)
		if outcome == kgo.TryCommit {
			c.shipped = append(c.shipped, fmt.Sprint("shipped ", i, " ", price(i)))
			c.sales[fmt.Sprint("sales ", price(i), " ", time.Now().Unix())]++
		}
	}
	require.NoError(c.w.t, c.ledger.Flush(ctx))
	require.NoError(c.w.t, c.ledger.EndTransaction(ctx, outcome))
	c.orders += n
}

func (c *customer) expected() []string {
	all := slices.Clone(c.shipped)
	for window, n := range c.sales {
		all = append(all, fmt.Sprint(window, " ", n))
	}
	return all
}

// The input alternates between single orders and a backlog. Commits fail at each of their requests, and a second instance joins.
func TestShopHasExactResultsWheneverItCommits(t *testing.T) {
	tier.Integration(t, "runs 6,000 sagas")
	faults := []kfake.Fault{
		{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Err: kerr.TransactionAbortable},
		{Keys: []kmsg.Key{kmsg.AddPartitionsToTxn}, Err: kerr.ConcurrentTransactions, Count: 5},
		{Keys: []kmsg.Key{kmsg.Produce}, Topic: "out", Err: kerr.TransactionAbortable},
		{Keys: []kmsg.Key{kmsg.AddPartitionsToTxn}, Err: kerr.InvalidTxnState},
	}
	for seed, commit := range []time.Duration{2 * ms, 8 * ms, 40 * ms} {
		t.Run(commit.String(), func(t *testing.T) {
			simulateTopics(t, layout{distances: [3]time.Duration{0, 2 * ms, 6 * ms}, commit: commit}, 3, []string{"replies"}, func(w *world) {
				w.start(shop(w.t.Context()), stream.ExactlyOnce, &requests{})
				got, random := w.results(), rand.New(rand.NewPCG(uint64(seed), 0))
				c := &customer{w: w, plain: w.client(), ledger: w.client(kgo.TransactionalID("ledger")), sales: map[string]int{}}
				var injected []*kfake.FaultHandle
				for step := range 40 {
					w.sleep(time.Duration(random.IntN(1200)) * ms)
					switch {
					case step == 12 || step == 30:
						c.buy(1000, kgo.TryCommit)
					case step == 20:
						w.config = func(cfg *stream.Config) { cfg.Instance = "second" }
						w.start(shop(w.t.Context()), stream.ExactlyOnce, &requests{})
					case step%7 == 0:
						c.buy(2, kgo.TryAbort)
					case step%4 == 1:
						injected = append(injected, w.cluster.Fault(faults[step/4%len(faults)]))
					}
					c.buy(1+random.IntN(3), kgo.TryCommit)
				}
				want := c.expected()
				w.sleep(3 * time.Second)
				c.buy(30, kgo.TryCommit) // closes the earlier windows
				w.sleep(15 * time.Second)
				for _, fault := range injected {
					require.Positive(w.t, fault.Hits())
				}
				seen, expected := got.snapshot(), c.expected()
				require.Empty(w.t, slices.DeleteFunc(slices.Sorted(maps.Keys(seen)), func(v string) bool { return slices.Contains(expected, v) }))
				for _, value := range append(want, c.shipped...) {
					require.Len(w.t, seen[value], 1, value)
				}
			})
		})
	}
}

func TestSagaLatencyIsLowWhileTheBudgetLasts(t *testing.T) {
	for _, c := range []struct {
		steps         int
		gap, interval time.Duration
	}{{4, time.Second, commitInterval}, {4, 200 * ms, 10 * ms}} {
		t.Run(fmt.Sprint(c.steps, " steps every ", c.gap), func(t *testing.T) {
			top := stream.New("sagas")
			reportCompleted(checkout(c.steps).Run(top, top.Stream(orders)))
			simulateTopics(t, layout{commit: 2 * ms}, 3, []string{"replies"}, func(w *world) {
				w.config = withInterval(c.interval)
				w.start(top, stream.ExactlyOnce, &requests{})
				got, cl := w.results(), w.client()
				w.sleep(credit)
				var latencies []time.Duration
				for i := range 40 {
					began := time.Now()
					cl.Produce(w.t.Context(), &kgo.Record{Topic: "orders", Key: fmt.Append(nil, i), Value: fmt.Append(nil, i)}, nil)
					w.sleep(c.gap)
					at := got.snapshot()[fmt.Sprint("shipped ", i)]
					require.Len(w.t, at, 1)
					latencies = append(latencies, at[0].Sub(began))
				}
				require.Less(w.t, slices.Max(latencies[1:]), commitInterval)
			})
		})
	}
}
