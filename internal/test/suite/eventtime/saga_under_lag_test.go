package eventtime

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// checkout awaits a payment in the topic left for eight seconds, and writes the final phase of each order.
func checkout(hops int) *stream.Topology {
	top := stream.New("job")
	payments := top.Stream(left).Map(slow(100*time.Millisecond, "slow")).Filter(func(v string) bool { return v != "slow" })
	for hop := range hops {
		payments = payments.Repartition(fmt.Sprint("hop", hop))
	}
	paid := saga.Await(payments, func(order, _ string) (string, error) { return order, nil })
	saga.Saga[string]{Name: "checkout", Replies: "replies", Steps: []saga.Step[string]{{Name: "pay", Do: paid, Timeout: 8 * time.Second}}}.
		Run(top, top.Stream(right)).Filter(func(s saga.Status[string]) bool { return s.Step == "" }).
		Map(func(s saga.Status[string]) string { return fmt.Sprint(s.Data, " ", s.Phase) }).To(out)
	return top
}

func TestSagaWaitsForPaymentsUnderConstantLag(t *testing.T) {
	for hops := range 2 {
		simulate(t, 1, func(t *testing.T, w *world) {
			kafkatest.CreateTopic(t, w.cfg.Brokers, "replies", 1, nil)
			w.start(checkout(hops))
			const paidOrders = 20
			for order := range paidOrders + 1 {
				w.write(record(right, fmt.Sprint(order), fmt.Sprint(order), time.Now()))
			}
			got, want := w.output(3*time.Second), []string{fmt.Sprint(paidOrders, " compensated")}
			w.repeat(200, 0, "slow", time.Now())
			for order := range paidOrders {
				w.write(record(left, fmt.Sprint(order), "paid", time.Now()))
				want = append(want, fmt.Sprint(order, " completed"))
			}
			for range 35 { // the lag stays at 20 s
				w.repeat(10, 0, "slow", time.Now())
				got = append(got, w.output(time.Second)...)
			}
			require.ElementsMatch(t, want, got)
		})
	}
}
