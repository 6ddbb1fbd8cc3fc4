package steadyrate

import (
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// A stopped instance keeps its tasks until its session expires. The payments in its partitions wait there, while the other instance runs
// some of their sagas.
func TestSagaThatWasPaidInTimeSurvivesAStoppedInstance(t *testing.T) {
	const paid, unpaid, timeout = 60, 4, 4 * time.Second
	var completed, compensated atomic.Int64
	job := func() *stream.Topology {
		top := stream.New("shop")
		payments := top.Stream(stream.NewTopic("payments", serde.String, serde.String)).SelectKey(stream.Identity[string])
		pay := saga.Await(payments, func(order, _ string) (string, error) { return order, nil })
		checkout := saga.Saga[string]{Name: "checkout", Replies: "replies", Steps: []saga.Step[string]{{Name: "pay", Do: pay, Timeout: timeout}}}
		checkout.Run(top, top.Stream(stream.NewTopic("starts", serde.String, serde.String))).Map(func(s saga.Status[string]) string {
			switch s.Phase {
			case saga.Completed:
				completed.Add(1)
			case saga.Compensated:
				compensated.Add(1)
			}
			return s.Data
		}).To(out)
		return top
	}
	simulate(t, layout{alone: true}, func(w *world) {
		cl := w.client()
		_, err := kadm.NewClient(cl).CreateTopics(w.t.Context(), 4, 1, nil, "starts", "payments", "replies")
		require.NoError(w.t, err)
		send := func(topic, keyPrefix string, count int) {
			for n := range count {
				r := &kgo.Record{Topic: topic, Key: []byte(keyPrefix + strconv.Itoa(n)), Value: []byte(strconv.Itoa(n))}
				require.NoError(w.t, cl.ProduceSync(w.t.Context(), r).FirstErr())
			}
		}
		launch := func(instance string) *apptest.Run {
			w.config = func(c *stream.Config) { c.Instance = instance }
			return w.launch(job())
		}
		launch("a")
		second := launch("b")
		w.sleep(10 * time.Second)
		send("starts", "", paid+unpaid)
		w.sleep(timeout - time.Second)
		second.Stop()
		send("payments", "payment-", paid)
		w.sleep(timeout)
		require.Less(w.t, completed.Load(), int64(paid), "the stopped instance must have kept its tasks")
		launch("b")
		w.sleep(10 * time.Second)
		require.EqualValues(w.t, unpaid, compensated.Load())
		require.EqualValues(w.t, paid, completed.Load())
	})
}
