package external

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/disk"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// A simulation runs the engine and a broker in simulated time.
type simulation struct {
	t      *testing.T
	addrs  []string
	client *kgo.Client
}

func simulate(t *testing.T, partitions int32, test func(*testing.T, *simulation)) {
	kafkatest.Simulate(t, func(t *testing.T) {
		s := &simulation{t: t, addrs: kafkatest.Fake(t, kfake.SeedTopics(partitions, "in", "out", "other")).ListenAddrs()}
		s.client = kafkatest.NewClient(t, s.addrs, kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
		test(t, s)
	})
}

func (s *simulation) start(top *stream.Topology, instance string, guarantee stream.Guarantee) (stop func()) {
	cfg := stream.Config{
		Brokers: s.addrs, Instance: instance, StateDir: "state", Workers: 1, Guarantee: guarantee, MemoryLimit: 32 << 20,
		CommitInterval: 100 * time.Millisecond, Logger: slog.New(slog.DiscardHandler),
	}
	hooks.Override(&cfg, hooks.Replacements{FS: disk.FS{MemFS: vfs.NewMem()}, Client: []kgo.Opt{kgo.Dialer(kafkatest.Dial)}})
	app, err := top.Build(cfg)
	require.NoError(s.t, err)
	return apptest.Start(s.t, app.Run).Stop
}

func (s *simulation) send(topic string, partition int32, key, value string) {
	r := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(key), Value: []byte(value)}
	require.NoError(s.t, s.client.ProduceSync(s.t.Context(), r).FirstErr())
}

// resultsWithin returns the output that is committed in the next d, by key.
func (s *simulation) resultsWithin(d time.Duration) map[string][]string {
	ctx, cancel := context.WithTimeout(s.t.Context(), d)
	defer cancel()
	got := map[string][]string{}
	for ctx.Err() == nil {
		s.client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got[string(r.Key)] = append(got[string(r.Key)], string(r.Value)) })
	}
	return got
}

// withFailingNeighbor adds a task that aborts the worker's transaction whenever it reads a record.
func withFailingNeighbor(top *stream.Topology, failures *atomic.Int64) *stream.Topology {
	top.Stream(other).TryMap(func(v string) (string, error) {
		failures.Add(1)
		return v, stream.Temporary(errDown)
	}).To(out)
	return top
}

//weir:race
func TestSlowCallCompletesWhileAnotherTaskKeepsFailing(t *testing.T) {
	simulate(t, 1, func(t *testing.T, s *simulation) {
		var started, failures atomic.Int64
		top := stream.New("app")
		top.Stream(in).MapDurable("call", 1, func(ctx context.Context, r record) (string, error) {
			started.Add(1)
			return r.Value, sleep.For(ctx, 8*time.Second)
		}).To(out)
		s.send("in", 0, "a", "slow")
		s.send("other", 0, "b", "fails")
		defer s.start(withFailingNeighbor(top, &failures), "one", stream.ExactlyOnce)()
		assert.Equal(t, map[string][]string{"a": {"slow"}}, s.resultsWithin(45*time.Second))
		assert.EqualValues(t, 1, started.Load())
		assert.Greater(t, failures.Load(), int64(10))
	})
}

// A callLog checks that calls are ordered by key and limited in number.
type callLog struct {
	t     *testing.T
	mu    sync.Mutex
	busy  map[string]bool     // by key
	calls map[string][]string // by key
	peak  int
}

// begin records a call, and returns how often its value has been called.
func (l *callLog) begin(r record) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	assert.False(l.t, l.busy[r.Key], "key %s has two calls at once", r.Key)
	l.busy[r.Key], l.calls[r.Key] = true, append(l.calls[r.Key], r.Value)
	l.peak = max(l.peak, len(l.busy))
	return len(l.calls[r.Key]) - slices.Index(l.calls[r.Key], r.Value)
}

func (l *callLog) end(r record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.busy, r.Key)
}

// Every seventh result aborts the transaction that emits it, which also undoes the other results, retries and skipped records since
// the last commit, while later calls of their keys are running. The operator downstream modifies each result in place.
//
//weir:race
func TestAbortsNeitherRepeatNorReorderCalls(t *testing.T) {
	const records, keys, slots = 120, 6, 4
	for name, guarantee := range map[string]stream.Guarantee{"exactly once": stream.ExactlyOnce, "at least once": stream.AtLeastOnce} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(t *testing.T, s *simulation) {
				log := &callLog{t: t, busy: map[string]bool{}, calls: map[string][]string{}}
				numbers, wantCalls, want := map[string]int{}, map[string][]string{}, map[string][]string{}
				failures := func(i int) int { return [...]int{0, 0, 1, 0, 2}[i%5] } // the second failure skips the record
				for i := range records {
					key, value := fmt.Sprint("k", i%keys), fmt.Sprint("v", i)
					s.send("in", 0, key, value)
					numbers[value], wantCalls[key] = i, append(wantCalls[key], slices.Repeat([]string{value}, min(failures(i)+1, 2))...)
					if failures(i) < 2 {
						want[key] = append(want[key], value)
					}
				}
				top, aborted := stream.New("app"), map[string]bool{}
				source := top.Stream(in).OnError(stream.Skip().Retry(1, 15*time.Millisecond))
				source.MapDurable("call", slots, func(ctx context.Context, r record) ([]string, error) {
					attempt, i := log.begin(r), numbers[r.Value]
					defer log.end(r)
					_ = sleep.For(context.Background(), time.Duration(1+i*i%11*(1+i%4/3*20))*time.Millisecond)
					if assert.NoError(t, ctx.Err()); attempt <= failures(i) {
						return nil, errDown
					}
					return []string{r.Value}, nil
				}).OnError(stream.Fail()).TryMap(func(result []string) (value string, err error) {
					if value, result[0] = result[0], "modified"; numbers[value]%7 == 0 && !aborted[value] {
						aborted[value], err = true, stream.Temporary(errDown)
					}
					return value, err
				}).To(out)
				stop := s.start(top, "one", guarantee)
				got := s.resultsWithin(time.Minute)
				stop()
				if guarantee == stream.AtLeastOnce {
					for key, values := range got {
						got[key] = firstOccurrences(values)
					}
				}
				assert.Equal(t, want, got)
				assert.Equal(t, wantCalls, log.calls)
				assert.Equal(t, slots, log.peak)
				assert.Greater(t, len(aborted), 10)
			})
		})
	}
}

func firstOccurrences(values []string) (first []string) {
	for _, v := range values {
		if !slices.Contains(first, v) {
			first = append(first, v)
		}
	}
	return first
}

//weir:race
func TestCallsAreCanceledOnlyWhenTheirTaskMovesOrTheAppStops(t *testing.T) {
	simulate(t, 2, func(t *testing.T, s *simulation) {
		var started, canceled, failures atomic.Int64
		build := func(hangs bool) *stream.Topology {
			top := stream.New("app")
			top.Stream(in).MapDurable("call", 1, func(ctx context.Context, r record) (string, error) {
				if hangs {
					started.Add(1)
					<-ctx.Done()
					canceled.Add(1)
				}
				return r.Value, ctx.Err()
			}).To(out)
			return withFailingNeighbor(top, &failures)
		}
		for partition := range int32(2) {
			s.send("in", partition, fmt.Sprint("k", partition), "v")
		}
		s.send("other", 0, "b", "fails")
		stop := s.start(build(true), "one", stream.ExactlyOnce)
		defer stop()
		assert.Empty(t, s.resultsWithin(20*time.Second))
		assert.Equal(t, [2]int64{2, 0}, [2]int64{started.Load(), canceled.Load()})
		assert.Greater(t, failures.Load(), int64(5))

		defer s.start(build(false), "two", stream.ExactlyOnce)()
		assert.Len(t, s.resultsWithin(time.Minute), 1, "one task moves")
		assert.Equal(t, [2]int64{2, 1}, [2]int64{started.Load(), canceled.Load()})

		stop()
		assert.Len(t, s.resultsWithin(2*time.Minute), 1)
		assert.Equal(t, [2]int64{2, 2}, [2]int64{started.Load(), canceled.Load()})
	})
}
