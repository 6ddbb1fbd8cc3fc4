package deployments

import (
	"fmt"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// redriveAll does what streamrun dlq redrive does without flags.
func (w *world) redriveAll() {
	skip := func(e *dlq.RedriveError) { fmt.Fprintln(&w.log, "step: skipped:", e) }
	result, err := dlq.RedriveAll(w.t.Context(), kafkatest.NewClient(w.t, w.addrs), "failed", dlq.RedriveOptions{Skip: skip})
	require.NoError(w.t, err)
	fmt.Fprintf(&w.log, "step: redrive: %+v\n", result)
	w.settle()
}

func (w *world) openLetters() (open []*dlq.Letter) {
	letters, err := dlq.Open(w.t.Context(), kafkatest.NewClient(w.t, w.addrs), "failed")
	require.NoError(w.t, err)
	require.NoError(w.t, letters.Each(w.t.Context(), func(l *dlq.Letter) error {
		if l.Status == "" {
			open = append(open, l)
		}
		return nil
	}))
	return open
}

// sumOfRows adds the last values of all keys.
func (w *world) sumOfRows(topic string) (sum int64) {
	for _, value := range w.rows(topic) {
		sum += number(value)
	}
	return sum
}

// startSecondJob runs another application on topic "in". Its result checks that this has seen only what the test has produced.
func (w *world) startSecondJob() (check func()) {
	kafkatest.CreateTopic(w.t, w.addrs, "audited", 1, map[string]string{"retention.ms": "-1"})
	second := &world{t: w.t, addrs: w.addrs, dir: w.t.TempDir(), id: "audit"}
	second.start(func(top *stream.Topology) { top.Stream(topic("in")).To(topic("audited")) })
	var want []string
	w.onProduce = func(records []*kgo.Record) {
		for _, r := range records {
			if r.Topic == "in" {
				want = append(want, fmt.Sprintf("%s=%s", r.Key, r.Value))
			}
		}
	}
	return func() { w.hasRecords("audited", want...) }
}
