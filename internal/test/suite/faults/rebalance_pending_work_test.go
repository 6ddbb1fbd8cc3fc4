package faults

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/verify/oracle"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

const (
	handoverPartitions = 4
	// handoverLimit bounds the wait for a task. It is below the 10 s after which a rebalance stops waiting for a commit.
	handoverLimit = 8 * time.Second
)

// A handover runs an at-least-once topology from "in" to "out" on instances that join and stop cleanly.
type handover struct {
	t       *testing.T
	addrs   []string
	build   func(*stream.Topology) stream.Stream[string, string]
	want    oracle.History
	emitted atomic.Int64
	failed  atomic.Int64 // commits
}

func newHandover(t *testing.T, build func(*stream.Topology) stream.Stream[string, string]) *handover {
	h := &handover{t: t, addrs: kafkatest.Fake(t).ListenAddrs(), build: build, want: oracle.History{}}
	kafkatest.CreateTopic(t, h.addrs, "in", handoverPartitions, nil)
	kafkatest.CreateTopic(t, h.addrs, "out", partsOut, nil)
	return h
}

// produce writes one record for each of n keys to the first partitions of the input, and expects one result per key.
func (h *handover) produce(n, partitions int, result string) {
	var records []*kgo.Record
	for i := range n {
		key := fmt.Sprint("k", i)
		records = append(records, &kgo.Record{Topic: "in", Partition: int32(i % partitions), Key: []byte(key), Value: []byte("v")})
		h.want[key] = []string{result}
	}
	kafkatest.Produce(h.t, h.addrs, records...)
}

// A handoverLog counts the tasks that an instance starts and the commits that fail.
type handoverLog struct {
	slog.Handler
	started, failed *atomic.Int64
}

func (l handoverLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handoverLog{l.Handler.WithAttrs(attrs), l.started, l.failed}
}

func (l handoverLog) Handle(ctx context.Context, r slog.Record) error {
	switch {
	case r.Message == "task started":
		l.started.Add(1)
	case strings.Contains(r.Message, "commit failed"):
		l.failed.Add(1)
	}
	return l.Handler.Handle(ctx, r)
}

// join starts an instance and waits until it runs a task.
func (h *handover) join(name string) *instance {
	h.t.Helper()
	var started atomic.Int64
	cfg := configOf(h.addrs)
	cfg.Instance, cfg.Guarantee, cfg.FetchMaxBytes, cfg.CommitInterval = name, stream.AtLeastOnce, 0, 2*time.Second
	cfg.Logger = slog.New(handoverLog{logger(h.t).Handler(), &started, &h.failed})
	i := start(h.t, &instance{cfg: cfg, top: func() *stream.Topology {
		top := stream.New("handover")
		h.build(top).Map(func(v string) string { h.emitted.Add(1); return v }).To(asText("out"))
		return top
	}}, (*stream.App).Run)
	h.await(name+": tasks started", &started, 1, handoverLimit)
	return i
}

func (h *handover) await(what string, count *atomic.Int64, n int, limit time.Duration) {
	h.t.Helper()
	kafkatest.Eventually(h.t, limit, func() error {
		if got := count.Load(); got < int64(n) {
			return fmt.Errorf("%s: %d, want %d", what, got, n)
		}
		return nil
	})
}

// rotate moves tasks three times while results are pending: to a second instance, away from the first, and to a third. Every result
// must appear once.
func (h *handover) rotate(first *instance) {
	h.t.Helper()
	h.await("results", &h.emitted, 1, waitTimeout)
	second := h.join("second")
	first.app.Leave()
	require.NoError(h.t, first.stop())
	h.await("results", &h.emitted, len(h.want)/2, waitTimeout)
	third := h.join("third")
	require.Less(h.t, h.emitted.Load(), int64(len(h.want)), "no work was pending during the last rebalance")
	h.await("results", &h.emitted, len(h.want), waitTimeout)
	require.NoError(h.t, errors.Join(third.stop(), second.stop()))
	require.Zero(h.t, h.failed.Load(), "failed commits")
	r, ctx := reader(h.t, h.addrs)
	got, _ := history(ctx, h.t, r, "out")
	require.NoError(h.t, h.want.Same(got))
}

// Only the clock closes the windows, so no poll returns records meanwhile. One partition is empty throughout.
func TestRebalanceWhileInputIsIdleCausesNoDuplicates(t *testing.T) {
	simulate(t, func(t *testing.T) {
		h := newHandover(t, func(top *stream.Topology) stream.Stream[string, string] {
			return top.Stream(asText("in"), stream.Watermarks(watermark.Bounded(0).Idle(time.Second).AdvanceWhenIdle())).
				GroupByKey().Windowed(window.Tumbling(10 * time.Second)).Count("counts").Final().
				MapRecord(func(r stream.Record[string, int64]) string { return fmt.Sprint(r.Value) }).Map(after(20 * time.Millisecond))
		})
		h.produce(3000, handoverPartitions-1, "1")
		h.rotate(h.join("first"))
	})
}

// answerAfter returns a call that takes d.
func answerAfter(d time.Duration) func(context.Context, stream.Record[string, string]) (string, error) {
	return func(ctx context.Context, _ stream.Record[string, string]) (string, error) {
		select {
		case <-time.After(d):
			return "answer", nil
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
}

// A rebalance waits for the commit, which waits for the calls in flight.
//
//weir:race
func TestRebalanceDuringAsyncCallsCausesNoDuplicates(t *testing.T) {
	simulate(t, func(t *testing.T) {
		h := newHandover(t, func(top *stream.Topology) stream.Stream[string, string] {
			return top.Stream(asText("in")).MapAsyncRecord(4, answerAfter(200*time.Millisecond))
		})
		h.produce(2000, handoverPartitions, "answer")
		h.rotate(h.join("first"))
	})
}

// A handoverAlarm sets one wall-clock timer per record. The number in the key staggers the timers.
type handoverAlarm struct{ timer *stream.Timer }

func (a *handoverAlarm) Process(ctx *stream.Context[string], r stream.Record[string, string]) error {
	var n int
	_, err := fmt.Sscanf(r.Key, "k%d", &n)
	a.timer.Set(ctx.Now().Add(3*time.Second + time.Duration(n)*50*time.Millisecond))
	return err
}

// All input is committed before the first timer fires, so the timers are the only work.
func TestRebalanceWhileWallTimersFireCausesNoDuplicates(t *testing.T) {
	simulate(t, func(t *testing.T) {
		h := newHandover(t, func(top *stream.Topology) stream.Stream[string, string] {
			return top.Stream(asText("in")).Process("alarms", func(op *stream.Operator) *handoverAlarm {
				return &handoverAlarm{op.WallTimer("alarm", func(ctx *stream.Context[string], _ string, _ time.Time) error {
					ctx.Emit("rang")
					return nil
				})}
			})
		})
		h.produce(800, handoverPartitions, "rang")
		h.rotate(h.join("first"))
	})
}
