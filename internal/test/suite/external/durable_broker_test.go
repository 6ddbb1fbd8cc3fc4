package external

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/disk"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/internal/test/kit/wait"
	"github.com/weirstream/weir/stream"
)

const deadline = 3 * time.Minute

type cluster struct {
	t     *testing.T
	addrs []string
}

func newCluster(t *testing.T, partitions int32) cluster {
	t.Parallel()
	c := cluster{t, kafkatest.Fake(t).ListenAddrs()}
	for _, name := range []string{"in", "out", "other"} {
		kafkatest.CreateTopic(t, c.addrs, name, partitions, nil)
	}
	return c
}

func (c cluster) config(instance string) stream.Config {
	return stream.Config{
		Brokers: c.addrs, Instance: instance, StateDir: c.t.TempDir(), Workers: 1, CommitInterval: 10 * time.Millisecond,
		MemoryLimit: 32 << 20, Logger: slog.New(slog.DiscardHandler),
	}
}

func (c cluster) send(topic, key, value string) {
	kafkatest.Produce(c.t, c.addrs, &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)})
}

// results returns the committed output, by key.
func (c cluster) results() map[string][]string {
	got := map[string][]string{}
	for _, r := range slices.Concat(kafkatest.ReadAll(c.t, c.addrs, "out", kgo.ReadCommitted())...) {
		got[string(r.Key)] = append(got[string(r.Key)], string(r.Value))
	}
	return got
}

func (c cluster) await(what string, done func() bool) {
	c.t.Helper()
	kafkatest.Eventually(c.t, deadline, wait.Condition(what, done))
}

// start runs an app until the returned function is called.
func (c cluster) start(top *stream.Topology, cfg stream.Config) (stop func()) {
	app, err := top.Build(cfg)
	require.NoError(c.t, err)
	return apptest.Start(c.t, app.Run).Stop
}

func (c cluster) runUntilEnd(top *stream.Topology, cfg stream.Config) error {
	app, err := top.Build(cfg)
	require.NoError(c.t, err)
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	return app.RunUntilEnd(ctx)
}

// gauge sums the series of a metric, or returns -1 if there is none.
func gauge(t *testing.T, registry *prometheus.Registry, name string) float64 {
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if f.GetName() == name {
			sum := 0.0
			for _, m := range f.GetMetric() {
				sum += m.GetGauge().GetValue()
			}
			return sum
		}
	}
	return -1
}

// A ledger records the idempotency keys of concurrent calls.
type ledger struct {
	mu   sync.Mutex
	keys map[string]map[string]bool // by value
}

// note reports whether the value is called for the first time.
func (l *ledger) note(ctx context.Context, value string) (first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.keys == nil {
		l.keys = map[string]map[string]bool{}
	}
	if first = l.keys[value] == nil; first {
		l.keys[value] = map[string]bool{}
	}
	l.keys[value][stream.IdempotencyKey(ctx)] = true
	return first
}

func (l *ledger) requireOneKeyEach(t *testing.T, values int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	require.Len(t, l.keys, values)
	for value, keys := range l.keys {
		require.Len(t, keys, 1, "idempotency keys of %s", value)
	}
}

// The first instance's call ignores its context and never returns.
//
//weir:race
func TestHangingCallBlocksNeitherOtherKeysNorShutdown(t *testing.T) {
	c, calls := newCluster(t, 1), &ledger{}
	hanging, release := make(chan context.Context, 100), make(chan struct{})
	defer close(release)
	build := func(hangs bool) *stream.Topology {
		top := stream.New("app")
		top.Stream(in).MapDurable("call", 50, func(ctx context.Context, r record) (string, error) {
			if calls.note(ctx, r.Value); hangs && r.Value == "hangs" {
				hanging <- ctx
				<-release
			}
			return r.Value, nil
		}).To(out)
		top.Stream(other).To(out)
		return top
	}
	cfg, registry := c.config("one"), prometheus.NewRegistry()
	cfg.Metrics = registry
	stop := c.start(build(true), cfg)
	c.send("in", "a", "hangs")
	c.await("the call", func() bool { return len(hanging) > 0 })
	c.send("in", "a", "waits")
	c.send("in", "b", "flows")
	c.send("other", "c", "unrelated")
	c.await("the other keys", func() bool { return len(c.results()) == 2 })
	require.Equal(t, map[string][]string{"b": {"flows"}, "c": {"unrelated"}}, c.results())
	c.await("the metrics", func() bool {
		return gauge(t, registry, "weir_pending_calls") == 2 && gauge(t, registry, "weir_pending_call_oldest_seconds") > 0
	})
	stop()
	require.Error(t, (<-hanging).Err())

	require.NoError(t, c.runUntilEnd(build(false), c.config("two")))
	require.Equal(t, []string{"hangs", "waits"}, c.results()["a"])
	calls.requireOneKeyEach(t, 3)
}

// fill produces records for several keys in two partitions, and returns the expected results.
func (c cluster) fill(records int) map[string][]string {
	want := map[string][]string{}
	var input []*kgo.Record
	for i := range records {
		key, value := fmt.Sprint("k", i%20), fmt.Sprint(i)
		input = append(input, &kgo.Record{Topic: "in", Partition: int32(i % 2), Key: []byte(key), Value: []byte(value)})
		want[key] = append(want[key], value)
	}
	kafkatest.Produce(c.t, c.addrs, input...)
	return want
}

//weir:race
func TestRebalanceMovesPendingCalls(t *testing.T) {
	tier.Integration(t, "waits for a task to move")
	c, calls := newCluster(t, 2), &ledger{}
	want := c.fill(100)
	var first, second atomic.Int64
	build := func(made *atomic.Int64) *stream.Topology {
		top := stream.New("app")
		top.Stream(in).MapDurable("call", 4, func(ctx context.Context, r record) (string, error) {
			calls.note(ctx, r.Value)
			if made.Add(1); made == &first {
				<-ctx.Done()
			}
			return r.Value, ctx.Err()
		}).To(out)
		return top
	}
	stop := c.start(build(&first), c.config("one"))
	c.await("all slots to hang", func() bool { return first.Load() >= 8 })
	c.start(build(&second), c.config("two"))
	c.await("a task to move", func() bool { return second.Load() > 0 })
	stop()
	c.await("all results", func() bool {
		n := 0
		for _, values := range c.results() {
			n += len(values)
		}
		return n >= 100
	})
	require.Equal(t, want, c.results())
	calls.requireOneKeyEach(t, 100)
}

var crashPoints = []checkpoint.Point{
	checkpoint.AfterFlush, checkpoint.AfterEnd, checkpoint.AfterProcess, checkpoint.AfterOffsets, checkpoint.BeforeWrite,
}

// The process crashes at a point before any call, and again after a third and two thirds of the records were called. The
// first attempt of every tenth record fails.
func testCrashes(t *testing.T, point checkpoint.Point, guarantee stream.Guarantee) (want, got map[string][]string) {
	const records = 150
	c, calls := newCluster(t, 2), &ledger{}
	want = c.fill(records)
	var called atomic.Int64
	build := func() *stream.Topology {
		top := stream.New("app")
		source := top.Stream(in).OnError(stream.Fail().Retry(1, time.Millisecond))
		source.MapDurable("call", 4, func(ctx context.Context, r record) (string, error) {
			if calls.note(ctx, r.Value) && called.Add(1)%10 == 0 {
				return "", errDown
			}
			return r.Value, nil
		}).To(out)
		return top
	}
	cfg := c.config("one")
	cfg.Guarantee, cfg.StateDir = guarantee, "state"
	fs := vfs.NewCrashableMem()
	for round := range int64(3) {
		crashing := cfg
		hooks.Override(&crashing, hooks.Replacements{FS: disk.FS{MemFS: fs}, Hook: func(p checkpoint.Point) error {
			if p == point && called.Load() >= round*records/3 {
				return errors.New("injected crash")
			}
			return nil
		}})
		var crash *checkpoint.CrashError
		if err := c.runUntilEnd(build(), crashing); round == 0 || err != nil { // a later round may have nothing left to do
			require.ErrorAs(t, err, &crash)
		}
		if fs = fs.CrashClone(vfs.CrashCloneCfg{}); round == 1 {
			fs = vfs.NewCrashableMem() // the disk is lost too
		}
	}
	hooks.Override(&cfg, hooks.Replacements{FS: disk.FS{MemFS: fs}})
	require.NoError(t, c.runUntilEnd(build(), cfg))
	calls.requireOneKeyEach(t, records)
	return want, c.results()
}

func TestCrashPoints(t *testing.T) {
	t.Parallel()
	for _, point := range crashPoints[:tier.Size(2, len(crashPoints))] {
		t.Run(string(point), func(t *testing.T) {
			want, got := testCrashes(t, point, stream.ExactlyOnce)
			require.Equal(t, want, got)
		})
	}
}

func TestAtLeastOnceLosesNoResult(t *testing.T) {
	want, got := testCrashes(t, checkpoint.AfterFlush, stream.AtLeastOnce)
	for key, values := range want {
		require.Subset(t, got[key], values)
	}
}

type processor func(*stream.Context[string], record) error

func (f processor) Process(ctx *stream.Context[string], r record) error { return f(ctx, r) }

//weir:race
func TestGaugeFollowsStateAcrossRollbacksAndRestores(t *testing.T) {
	c := newCluster(t, 1)
	build := func() *stream.Topology {
		top := stream.New("app")
		top.Stream(in).OnError(stream.Skip()).Process("flags", func(op *stream.Operator) processor {
			flag, unrelated := op.Value[string]("flag"), op.Value[string]("flag2")
			op.Gauge(flag)
			return func(ctx *stream.Context[string], r record) error {
				unrelated.Set(r.Value)
				if flag.Set(r.Value); r.Value[0] == '-' {
					flag.Clear()
				}
				if ctx.Emit(r.Value); r.Value[1] == '!' {
					return errDown
				}
				return nil
			}
		}).To(out)
		return top
	}
	for _, input := range []string{"a+.", "a+.", "b+.", "c+!", "d+.", "d-.", "b-!", "e-.", "f+.", "z-."} {
		c.send("in", input[:1], input[1:])
	}
	for range 2 {
		cfg, registry := c.config("one"), prometheus.NewRegistry()
		cfg.Metrics = registry
		stop := c.start(build(), cfg)
		c.await("the last record", func() bool { return c.results()["z"] != nil })
		c.await("the gauge", func() bool { return gauge(t, registry, "weir_processor_keys") == 3 })
		stop()
	}
}
