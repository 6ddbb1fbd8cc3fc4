package steadyrate

import (
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// A backlog is a job that takes 1 ms per order, and the orders that wait for it.
type backlog struct {
	*probe
	app       *stream.App
	processed atomic.Int64
}

// smallMemory limits the output of a regular interval to 2 MiB.
func smallMemory(cfg *stream.Config) { cfg.MemoryLimit = 64 << 20 }

func (w *world) startBacklog(records, resultBytes int) *backlog {
	b := &backlog{probe: w.probe()}
	b.send(records, 0)
	require.NoError(w.t, b.cl.Flush(w.t.Context()))
	b.app = w.start(b.topology(resultBytes), stream.ExactlyOnce, &requests{})
	return b
}

func (b *backlog) topology(resultBytes int) *stream.Topology {
	top, padding := stream.New("backlog"), strings.Repeat(" ", resultBytes)
	in := top.Stream(orders)
	in.Map(func(order string) string {
		_ = sleep.For(b.w.t.Context(), ms)
		b.processed.Add(1)
		return order + padding
	}).To(out)
	in.GroupByKey().Count("orders").Updates().To(stream.NewTopic("prices", serde.String, serde.Int64))
	return top
}

// awaitCommit returns just after the next commit.
func (b *backlog) awaitCommit() {
	received := func() int {
		b.mu.Lock()
		defer b.mu.Unlock()
		return len(b.received)
	}
	for before := received(); received() == before; {
		require.Less(b.w.t, before, len(b.sent), "the backlog has ended")
		b.w.sleep(ms)
	}
}

func TestBacklogIntervalGrowsWithTheDistance(t *testing.T) {
	for _, c := range []struct {
		commit, interval, want time.Duration // want is the time for processing
		resultBytes            int
	}{
		{commit: 4 * ms, interval: 10 * ms, want: 10 * ms},
		{commit: 40 * ms, interval: commitInterval, want: 480 * ms},
		{commit: 40 * ms, interval: commitInterval, want: 480 * ms, resultBytes: 8 << 10}, // twice the limit on output
		{commit: 40 * ms, interval: 800 * ms, want: 760 * ms},
		{commit: 200 * ms, interval: commitInterval, want: time.Second},
	} {
		simulate(t, layout{commit: c.commit}, func(w *world) {
			w.config = func(cfg *stream.Config) { smallMemory(cfg); cfg.CommitInterval = c.interval }
			commits := w.startBacklog(int(6*max(c.want, 100*ms)/ms), c.resultBytes).commits()
			const step = 50 * ms // a commit waits for the end of a step
			took := commits[len(commits)-2].Sub(commits[len(commits)-3]) - c.commit
			require.InDelta(w.t, c.want+step/2, took, float64(step/2+3*ms), "%+v: %v", c, took)
		})
	}
}

// A response has about 100,000 records, of which the job processes 1,000 per millisecond. It must not wait for the next one.
// The measured records are in the third interval, which lasts a second.
func TestBacklogIsFetchedWhileTheLastResponseIsProcessed(t *testing.T) {
	const records, measured, distance, commit = 900_000, 500_000, 50 * ms, 100 * ms
	simulate(t, layout{alone: true, distances: [3]time.Duration{distance}, commit: commit}, func(w *world) {
		producer := w.client(kgo.ProducerBatchCompression(), kgo.ProducerBatchMaxBytes(64<<10))
		for range records {
			producer.Produce(w.t.Context(), &kgo.Record{Topic: "orders", Value: []byte("o")}, nil)
		}
		require.NoError(w.t, producer.Flush(w.t.Context()))
		top, processed, times := stream.New("backlog"), 0, make(chan time.Time, 2)
		top.Stream(orders).Filter(func(string) bool {
			if processed++; processed == records-measured || processed == records {
				times <- time.Now()
			}
			if processed%1000 == 0 {
				_ = sleep.For(w.t.Context(), ms)
			}
			return false // output would add the distance to each commit
		}).To(out)
		w.config = func(cfg *stream.Config) { cfg.MemoryLimit = 512 << 20 }
		w.launch(top)
		began := <-times
		require.Equal(w.t, measured/1000*ms, (<-times).Sub(began))
	})
}

func TestBacklogIntervalEndsWhenOutputIsNotAcknowledged(t *testing.T) {
	const resultBytes, limit, step = 8 << 10, 2 << 20, 60
	simulate(t, layout{commit: 100 * ms}, func(w *world) {
		w.config = smallMemory
		b := w.startBacklog(3000, resultBytes)
		for range 3 {
			b.awaitCommit()
		}
		before, resume := b.processed.Load(), make(chan struct{})
		w.cluster.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
			w.cluster.DropControl()
			w.cluster.SleepControl(func() { <-resume })
			return nil, nil, false
		})
		w.sleep(3 * time.Second)
		processed := b.processed.Load() - before
		close(resume)
		require.InDelta(w.t, limit/resultBytes, processed, step)
		b.latencies()
	})
}

// Longer intervals would only cause longer delays.
func TestBacklogIntervalDoesNotApplyUnderAQuota(t *testing.T) {
	const commit = 40 * ms
	simulate(t, layout{commit: commit}, func(w *world) {
		w.cluster.ControlKey(kmsg.AddOffsetsToTxn.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.cluster.KeepControl()
			resp := req.ResponseKind().(*kmsg.AddOffsetsToTxnResponse) // TxnOffsetCommit adds the group again
			resp.ThrottleMillis = 5
			return resp, nil, true
		})
		commits := w.startBacklog(3000, 0).commits()
		require.Less(w.t, commits[len(commits)-2].Sub(commits[len(commits)-3]), 2*commitInterval+commit)
	})
}

func TestRebalanceEndsABacklogInterval(t *testing.T) {
	simulate(t, layout{commit: 100 * ms}, func(w *world) {
		b := w.startBacklog(10_000, 0)
		for range 3 {
			b.awaitCommit()
		}
		joined := time.Now()
		w.config = func(cfg *stream.Config) { cfg.Instance = "second" }
		w.start(b.topology(0), stream.ExactlyOnce, &requests{})
		commits := slices.DeleteFunc(b.commits(), func(at time.Time) bool { return at.Before(joined.Add(-ms)) })
		shortest := min(commits[1].Sub(commits[0]), commits[2].Sub(commits[1])) // the next heartbeat reveals the rebalance
		require.Less(w.t, shortest, time.Second, "each interval alone would have lasted a second")
		require.EqualValues(w.t, 10_000, b.processed.Load(), "no transaction was aborted")
	})
}

func TestSavepointEndsABacklogInterval(t *testing.T) {
	simulate(t, layout{commit: 100 * ms}, func(w *world) {
		b := w.startBacklog(10_000, 0)
		for range 3 {
			b.awaitCommit()
		}
		before := b.processed.Load()
		taken, err := take.Take(w.t.Context(), hooks.JobOf(b.app), take.Options{Dest: w.t.TempDir(), Lease: time.Minute})
		require.NoError(w.t, err)
		saved := taken.Manifest.Offsets[0].Offset
		require.Less(w.t, saved-before, int64(900), "the interval alone would have processed 1,000 orders")

		sp, err := savepoint.Open(w.t.Context(), taken.Location)
		require.NoError(w.t, err)
		var count int64
		require.NoError(w.t, sp.Read(w.t.Context(), sp.Manifest.FilesOf("backlog-orders-changelog")[0], func(r savepoint.Record) error {
			count = int64(binary.BigEndian.Uint64(r.Value[len(r.Value)-8:]))
			return nil
		}))
		require.Equal(w.t, saved, count)
		b.latencies()
	})
}

// unavailable is a serde whose service never responds.
type unavailable struct{ serde.Serde[string] }

func (unavailable) Decode([]byte) (string, error) {
	return "", serde.Temporary(errors.New("unavailable"))
}

func TestStalledInputDoesNotDelayOtherTasks(t *testing.T) {
	const commit = 80 * ms
	for gap, limit := range map[time.Duration]time.Duration{ms: commitInterval + 2*commit + 25*ms, 730 * ms: commit + 5*ms} {
		top := copying()
		top.Stream(stream.NewTopic[string, string]("prices", serde.String, unavailable{serde.String})).To(out)
		simulate(t, layout{commit: commit}, func(w *world) {
			w.start(top, stream.ExactlyOnce, &requests{})
			p := w.probe()
			for range 30_000 { // enough to pause the partition
				p.cl.Produce(w.t.Context(), &kgo.Record{Topic: "prices", Value: []byte("v")}, nil)
			}
			require.NoError(w.t, p.cl.Flush(w.t.Context()))
			w.sleep(10*time.Second + credit) // the instance reports the failure once, with a rebalance that can delay a commit
			p.send(int(max(3*time.Second/gap, 10)), gap)
			require.LessOrEqual(w.t, slices.Max(p.latencies()), limit)
		})
	}
}
