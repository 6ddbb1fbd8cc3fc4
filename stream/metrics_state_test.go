package stream_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// gatherMetrics returns metric values by name and labels, summed over workers.
func gatherMetrics(t *testing.T, reg *prometheus.Registry) map[string]float64 {
	t.Helper()
	families, err := reg.Gather()
	require.NoError(t, err)
	values := map[string]float64{}
	for _, f := range families {
		for _, m := range f.Metric {
			name := strings.TrimPrefix(f.GetName(), "weir_")
			for _, l := range m.Label {
				if !slices.Contains([]string{"app", "instance_id", "worker"}, l.GetName()) {
					name += " " + l.GetValue()
				}
			}
			values[name] += m.GetCounter().GetValue() + m.GetGauge().GetValue()
		}
	}
	return values
}

// failCommits returns a counter. Storing n in it makes the next n offset commits fail.
func failCommits(c *kfake.Cluster) (times *atomic.Int64) {
	times = &atomic.Int64{}
	c.ControlKey(int16(kmsg.TxnOffsetCommit), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		if times.Add(-1) < 0 {
			return nil, nil, false
		}
		resp := r.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
		for _, topic := range r.(*kmsg.TxnOffsetCommitRequest).Topics {
			answer := kmsg.TxnOffsetCommitResponseTopic{Topic: topic.Topic, TopicID: topic.TopicID}
			for _, p := range topic.Partitions {
				answer.Partitions = append(answer.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{
					Partition: p.Partition, ErrorCode: kerr.TransactionAbortable.Code,
				})
			}
			resp.Topics = append(resp.Topics, answer)
		}
		return resp, nil, true
	})
	return times
}

// load generates records for two partitions and tracks the expected metric values.
type load struct {
	from                       time.Time
	records                    []*kgo.Record
	late, nullKey, undecodable float64
	keys                       map[string]bool
	latest                     [2]time.Time // event time, by partition
}

func (l *load) add(n int) (added []*kgo.Record) {
	for range n {
		i := len(l.records)
		p := i % 2
		r := &kgo.Record{Topic: "in", Partition: int32(p), Key: fmt.Append(nil, p, "-", i%50), Value: []byte("1"),
			Timestamp: l.from.Add(time.Duration(i) * 10 * time.Millisecond)}
		switch {
		case i%100 == 99:
			r.Timestamp = l.from.Add(-time.Minute)
			l.late++
		case i%100 == 50:
			r.Key = nil
			l.nullKey++
		case i%100 == 25:
			r.Value = []byte("x")
			l.undecodable++
		}
		if r.Key != nil && string(r.Value) != "x" {
			l.keys[string(r.Key)] = true
		}
		if string(r.Value) != "x" && r.Timestamp.After(l.latest[p]) {
			l.latest[p] = r.Timestamp
		}
		l.records = append(l.records, r)
	}
	return l.records[len(l.records)-n:]
}

// TestEventTimeAndStateMetrics checks the metrics for watermarks, drops, dead letters, aborts, caches and restores
// against known input.
//
//weir:race
func TestEventTimeAndStateMetrics(t *testing.T) {
	c := kafkatest.Fake(t)
	addrs := c.ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "in", 2, nil)
	kafkatest.CreateTopic(t, addrs, "out", 1, nil)
	kafkatest.CreateTopic(t, addrs, "dead", 1, nil)
	refused := failCommits(c)

	top, out := stream.New("timed"), stream.NewTopic("out", serde.String, serde.Int64)
	grouped := top.Stream(stream.NewTopic("in", serde.String, serde.JSON[int]()), stream.Watermarks(watermark.Bounded(0)),
		stream.OnError(stream.DeadLetter("dead"))).GroupByKey()
	grouped.Windowed(window.Tumbling(time.Second)).Count("views").Final().
		MapRecord(func(r stream.Record[string, int64]) int64 { return r.Value }).To(out)
	grouped.Count("totals").Updates().To(out)
	run := func() (*prometheus.Registry, func()) {
		reg := prometheus.NewRegistry()
		cfg := stream.Config{Brokers: addrs, StateDir: t.TempDir(), Workers: 1, Metrics: reg, CheckpointAge: time.Hour}
		hooks.Override(&cfg, hooks.Replacements{DLQCountEvery: 50 * time.Millisecond})
		app, err := top.Build(cfg)
		require.NoError(t, err)
		stop := apptest.Start(t, app.Run).Stop
		kafkatest.Eventually(t, time.Minute, app.Ready)
		return reg, stop
	}

	reg, stop := run()
	aborts := gatherMetrics(t, reg)["aborts_total"]
	sent := load{from: time.Now().Add(-time.Hour).Truncate(time.Second), keys: map[string]bool{}}
	for _, fail := range []int64{2, 0} {
		refused.Store(fail)
		began := time.Now()
		kafkatest.Produce(t, addrs, sent.add(5_000)...)
		truth := map[string]float64{
			"records_in_total in": float64(len(sent.records)), "records_dropped_total views late": sent.late,
			"records_dropped_total views null_key": sent.nullKey, "records_dropped_total totals null_key": sent.nullKey,
			"records_dropped_total in undecodable": sent.undecodable, "dead_letters_total dead": sent.undecodable + sent.late,
			"dead_letters_open dead": sent.undecodable + sent.late,
			"lag_records 0 in":       0, "lag_records 1 in": 0, "input_idle 0_0 in": 0, "aborts_total": aborts + 2,
		}
		for p, at := range sent.latest {
			truth[fmt.Sprintf("input_watermark_seconds 0_%d in", p)] = float64(at.UnixMilli()) / 1000
			truth[fmt.Sprintf("task_watermark_seconds 0_%d", p)] = float64(at.UnixMilli()) / 1000
		}
		if fail == 0 { // after an abort, committed rows are restored to the store and no longer count as unwritten
			truth["unwritten_rows totals"] = float64(len(sent.keys))
		}
		var got map[string]float64
		kafkatest.Eventually(t, time.Minute, func() error {
			got = gatherMetrics(t, reg)
			var errs []error
			for name, want := range truth {
				if value, ok := got[name]; !ok || value != want {
					errs = append(errs, fmt.Errorf("%s is %v, not %v", name, value, want))
				}
			}
			for p, at := range sent.latest { // a scrape is not atomic, so it may have the new watermark with the old delay
				if delay := got[fmt.Sprintf("input_watermark_delay_seconds 0_%d in", p)]; delay > time.Since(at).Seconds() {
					errs = append(errs, fmt.Errorf("the delay of partition %d is %v", p, delay))
				}
			}
			return errors.Join(errs...)
		})
		for p, at := range sent.latest {
			delay := got[fmt.Sprintf("input_watermark_delay_seconds 0_%d in", p)]
			require.GreaterOrEqual(t, delay, began.Sub(at).Seconds())
		}
		require.Positive(t, got["cache_bytes totals"])
		require.Positive(t, got["dead_letter_oldest_seconds dead"])
		require.LessOrEqual(t, got["dead_letter_oldest_seconds dead"], time.Since(sent.from.Add(time.Hour)).Seconds()+1)
	}
	stop()

	truth := map[string]float64{}
	for _, store := range []string{"views", "totals"} {
		for _, part := range kafkatest.ReadAll(t, addrs, "timed-"+store+"-changelog", kgo.ReadCommitted()) {
			truth["restored_records "+store] += float64(len(part))
			if len(part) > 0 {
				truth["restores"]++
			}
		}
	}
	reg, stop = run() // with an empty directory
	got := gatherMetrics(t, reg)
	stop()
	for name, want := range truth {
		require.Equal(t, want, got[name], name)
	}
	require.Zero(t, got["restore_remaining_records"])
}
