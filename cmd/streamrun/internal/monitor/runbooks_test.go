package monitor_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/explain"
	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// These tests follow docs/operations/troubleshooting.md.

func TestRunbooks(t *testing.T) {
	addrs := kafkatest.Start(t, kafkatest.QuickCleaner()).Addrs()
	t.Parallel()
	t.Run("a window does not emit", func(t *testing.T) { windowDoesNotEmit(t, addrs) })
	t.Run("one key has most traffic", func(t *testing.T) { oneKeyHasMostTraffic(t, addrs) })
}

func windowDoesNotEmit(t *testing.T, addrs []string) {
	t.Parallel()
	w := newWorld(t, addrs, "hourly")
	stop := w.start("first", nil)
	w.awaitMeasuring(1)
	w.compactEagerly("hourly")
	want := map[string][]int64{"ann": {0}, "bob": {0}}
	for round := range 4 { // several commits, so that the changelog has rows to compact
		for i, merchant := range []string{"ann", "bob"} {
			cents := int64(100*round + i + 1)
			w.send(w.payment(i, merchant, cents, time.Duration(10*round)*time.Minute))
			want[merchant][0] += cents
		}
		w.awaitCommitted()
	}
	w.send(w.payment(0, "ann", 7, 2*time.Hour), w.payment(1, "bob", 7, 2*time.Hour))
	w.awaitCommitted()

	a := w.awaitWhy("partition_empty", "hourly", "ann")
	require.Contains(t, a.Summary, fmt.Sprintf("is open, with the value %d", want["ann"][0]))
	require.Contains(t, a.Findings[0].Text, w.app+"-payments partition 2", "the empty lookup table is not the cause")

	// A producer's open transaction hides the partition's first record.
	producer := kafkatest.NewClient(t, w.addrs, kgo.TransactionalID(w.app+"-producer"), kgo.TransactionTimeout(10*time.Minute),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(t.Context(), w.payment(2, "ann", 5000, 40*time.Minute)).FirstErr())
	want["ann"][0] += 5000
	w.awaitWhy("open_transaction", "hourly", "ann")
	require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	a = w.awaitWhy("partition_quiet", "hourly", "ann")
	require.Contains(t, a.Findings[0].Remedy, "Idle(")

	w.age("hourly")
	stop()
	at := midnight.Format(time.RFC3339)
	w.awaitWhy("no_owner partition_quiet", "hourly", "ann", at)
	require.Empty(t, w.output())

	// Traffic continues on the other partitions. Otherwise they could become idle first, and nothing would move the watermark.
	w.release = "hourly-idle"
	w.start("second", nil)
	kafkatest.Eventually(t, timeout, func() error {
		w.send(w.payment(0, "ann", 1, 2*time.Hour), w.payment(1, "bob", 1, 2*time.Hour))
		if got := w.output(); len(got) < len(want) {
			return fmt.Errorf("results so far: %v", got)
		}
		return nil
	})
	w.awaitWhy("closed", "hourly", "ann", at)
	require.Equal(t, want, w.output())
	w.awaitWhy("all_idle", "hourly", "ann")
}

func oneKeyHasMostTraffic(t *testing.T, addrs []string) {
	t.Parallel()
	w := newWorld(t, addrs, "totals")
	stops := []func(){w.start("a", nil), w.start("b", nil)}
	want := map[string]int64{}
	// burst sends 300 payments, of which 240 go to one merchant.
	burst := func() {
		var records []*kgo.Record
		for i := range 300 {
			merchant, cents := "megastore", int64(w.sent%97+1)
			if i%5 == 0 {
				merchant = fmt.Sprint("shop", i%20)
			}
			records = append(records, w.payment(i%partitions, merchant, cents, time.Duration(w.sent)*time.Second))
			want[merchant] += cents
		}
		w.send(records...)
	}
	w.awaitMeasuring(2)
	w.compactEagerly("totals")
	s := w.awaitTop(func(s explain.Summary) bool {
		defer w.awaitCommitted()
		defer burst()
		return len(s.Keys) > 0 && s.Keys[0].Hot && s.Keys[0].Share > 0.75 && s.Keys[0].Share < 0.85 && len(s.Warnings) == 0
	})
	hot := s.Keys[0]
	require.Equal(t, []string{"megastore", w.app + "-by-merchant-repartition"}, []string{hot.Key, hot.Topic})
	require.Len(t, hot.Tasks, 1)
	require.True(t, s.Tasks[slices.IndexFunc(s.Tasks, func(t explain.TaskSummary) bool { return t.Task == hot.Tasks[0] })].Skewed)
	require.Equal(t, hot.Tasks[0], w.awaitWhy("current", "totals", "megastore").Task, "why finds the task that really has the key")
	kafkatest.Eventually(t, timeout, func() error {
		burst()
		out, err := w.run(monitor.TopCommand(), "--interval", "500ms")
		return errUnless(err, out, "hot key: megastore has ")
	})

	burst()
	w.age("totals")
	for _, stop := range stops {
		stop()
	}
	w.release = "combined"
	for range 10 {
		burst()
	}
	before := w.endOffsets(hot.Topic)
	w.start("c", nil)
	kafkatest.Eventually(t, timeout, func() error {
		got := map[string]int64{}
		for merchant, updates := range w.output() {
			got[merchant] = updates[len(updates)-1]
		}
		if !maps.Equal(want, got) {
			return fmt.Errorf("totals are %v, want %v", got, want)
		}
		return nil
	})
	forwarded := 0
	for _, r := range slices.Concat(kafkatest.ReadAll(t, w.addrs, hot.Topic, kgo.ReadCommitted())...) {
		if string(r.Key) == "megastore" && r.Offset >= before[r.Partition] {
			forwarded++
		}
	}
	require.LessOrEqual(t, forwarded, 180, "of 2,400 payments; each task sends one per commit")
}
