package steadyrate

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/stream"
)

// credit is how much time without commits a worker can save up.
const credit = 2 * time.Second

func copying() *stream.Topology {
	top := stream.New("copy")
	top.Stream(orders).To(out)
	return top
}

func withInterval(d time.Duration) func(*stream.Config) {
	return func(cfg *stream.Config) { cfg.CommitInterval = d }
}

// A probe numbers orders from 0, and expects each number in the output, once and in order.
type probe struct {
	w  *world
	cl *kgo.Client

	mu             sync.Mutex
	sent, received []time.Time
}

func (w *world) probe() *probe {
	p := &probe{w: w, cl: w.client(kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))}
	go func() {
		for ctx := w.t.Context(); ctx.Err() == nil; {
			p.cl.PollFetches(ctx).EachRecord(p.receive)
		}
	}()
	return p
}

func (p *probe) receive(r *kgo.Record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var n int
	if _, err := fmt.Sscan(string(r.Value), &n); err != nil || n != len(p.received) {
		p.w.t.Errorf("result %d is %.20q", len(p.received), r.Value)
	}
	p.received = append(p.received, time.Now())
}

// send writes n orders, each followed by a gap.
func (p *probe) send(n int, gap time.Duration) {
	for range n {
		p.mu.Lock()
		value := strconv.Itoa(len(p.sent))
		p.sent = append(p.sent, time.Now())
		p.mu.Unlock()
		p.cl.Produce(p.w.t.Context(), &kgo.Record{Topic: "orders", Key: []byte("k"), Value: []byte(value)}, nil)
		p.w.sleep(gap)
	}
}

// latencies waits for the results of all orders.
func (p *probe) latencies() (all []time.Duration) {
	for deadline := time.Now().Add(time.Minute); ; p.w.sleep(10 * ms) {
		p.mu.Lock()
		sent, received := p.sent, p.received
		p.mu.Unlock()
		if len(received) >= len(sent) {
			for i, at := range sent {
				all = append(all, received[i].Sub(at))
			}
			return all
		}
		require.True(p.w.t, time.Now().Before(deadline), "%d of %d results have arrived", len(received), len(sent))
	}
}

// commits waits for the results of all orders, and returns the times at which some became visible.
func (p *probe) commits() []time.Time {
	p.latencies()
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.CompactFunc(slices.Clone(p.received), time.Time.Equal)
}

func TestSparseInputIsCommittedAtOnce(t *testing.T) {
	last := func(_, v string) string { return v }
	for name, job := range map[string]func(records) records{
		"one hop":    func(s records) records { return s },
		"three hops": func(s records) records { return s.Repartition("a").Repartition("b") },
		"aggregate": func(s records) records {
			return s.GroupBy("all", func(string) string { return "all" }).Reduce("last", last).Updates()
		},
		"durable call": func(s records) records {
			return s.MapDurable("call", 1, func(_ context.Context, r stream.Record[string, string]) (string, error) { return r.Value, nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			top := stream.New("sparse")
			job(top.Stream(orders)).To(out)
			simulate(t, layout{}, func(w *world) {
				w.start(top, stream.ExactlyOnce, &requests{})
				p := w.probe()
				w.sleep(credit)
				p.send(30, 730*ms)
				require.LessOrEqual(w.t, slices.Max(p.latencies()[1:]), 5*ms) // the first result also waits for topic metadata
			})
		})
	}
}

func TestSomeJobsWaitForTheCommitInterval(t *testing.T) {
	async := stream.New("async")
	async.Stream(orders).MapAsync(4, func(_ context.Context, v string) (string, error) { return v, nil }).To(out)
	for interval, top := range map[time.Duration]*stream.Topology{commitInterval: async, credit: copying()} {
		simulate(t, layout{}, func(w *world) {
			w.config = withInterval(interval)
			w.start(top, stream.ExactlyOnce, &requests{})
			p := w.probe()
			w.sleep(2 * credit)
			p.send(3, 3*credit)
			require.GreaterOrEqual(w.t, slices.Min(p.latencies()), interval)
		})
	}
}

func TestEarlyCommitsStayWithinTheBudget(t *testing.T) {
	for _, gap := range []time.Duration{3 * ms, 37 * ms, 90 * ms} {
		t.Run(gap.String(), func(t *testing.T) {
			simulate(t, layout{commit: 2 * ms}, func(w *world) {
				w.start(copying(), stream.ExactlyOnce, &requests{})
				p := w.probe()
				w.sleep(10 * credit)
				p.send(400, gap)
				latencies, commits := p.latencies(), p.commits()
				require.LessOrEqual(w.t, slices.Max(latencies[:15]), 10*ms, "saved time pays for the first commits")
				require.LessOrEqual(w.t, slices.Max(latencies), commitInterval+10*ms, "an empty bucket delays no commit")
				for i, first := range commits {
					for n, last := range commits[i:] {
						require.LessOrEqual(w.t, time.Duration(n)*commitInterval, last.Sub(first)+credit)
					}
				}
			})
		})
	}
}

// At a short interval, the bucket holds hundreds of commits.
func TestDenseInputGetsNoEarlyCommits(t *testing.T) {
	const interval, orders = 4 * ms, 1000
	simulate(t, layout{}, func(w *world) {
		w.config = withInterval(interval)
		w.start(copying(), stream.ExactlyOnce, &requests{})
		p := w.probe()
		w.sleep(credit)
		p.send(orders/4, ms)
		settled := time.Now()
		p.send(orders, ms)
		commits := slices.DeleteFunc(p.commits(), func(at time.Time) bool { return at.Before(settled) })
		require.LessOrEqual(w.t, len(commits), int(orders*ms/interval)+1)

		w.sleep(500 * ms)
		p.send(1, 0)
		require.Less(w.t, p.latencies()[orders/4+orders], interval/2, "the input is sparse again")
	})
}

func TestInputWithoutResultsIsNotCommittedEarly(t *testing.T) {
	top := stream.New("filter")
	top.Stream(orders).Filter(func(string) bool { return false }).To(out)
	simulate(t, layout{}, func(w *world) {
		var r requests
		w.start(top, stream.ExactlyOnce, &r)
		p := w.probe()
		w.sleep(credit)
		before := r[kmsg.OffsetCommit].Load()
		p.send(1, commitInterval-5*ms)
		require.Equal(w.t, before, r[kmsg.OffsetCommit].Load())
		w.sleep(10 * ms)
		require.Equal(w.t, before+1, r[kmsg.OffsetCommit].Load())
	})
}

func TestAbortEmptiesTheBudget(t *testing.T) {
	simulate(t, layout{}, func(w *world) {
		w.start(copying(), stream.ExactlyOnce, &requests{})
		p := w.probe()
		w.sleep(credit)
		w.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Err: kerr.TransactionAbortable})
		p.send(1, credit)
		p.send(1, 0)
		latencies := p.latencies()
		require.GreaterOrEqual(w.t, latencies[0], commitInterval)
		require.LessOrEqual(w.t, latencies[1], 5*ms)
	})
}

// The first order starts a commit. During it, the client buffers one response of each broker, and only the near one's is recent.
func TestTableJoinFindsRowsThatWereWrittenDuringAnEarlyCommit(t *testing.T) {
	var found atomic.Int64
	top := stream.New("pricing")
	top.Stream(orders).LeftJoinTable(top.Table(prices), func(order string, price *string) string {
		if price != nil {
			found.Add(1)
		}
		return order
	}).To(out)
	simulate(t, layout{distances: [3]time.Duration{0, 4 * ms}, prices: 1, commit: 50 * ms}, func(w *world) {
		w.start(top, stream.ExactlyOnce, &requests{})
		cl := w.client()
		write := func(topic, key string, gap time.Duration) {
			require.NoError(w.t, cl.ProduceSync(w.t.Context(), &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte("v")}).FirstErr())
			w.sleep(gap)
		}
		const bursts = 5
		for n := range bursts {
			w.sleep(credit)
			write("orders", "unknown", 5*ms)
			write("prices", "other", 5*ms)
			write("prices", strconv.Itoa(n), 30*ms)
			write("orders", strconv.Itoa(n), time.Second)
		}
		require.EqualValues(w.t, bursts, found.Load())
	})
}
