package eventtime

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
)

// Each reply reaches Kafka in time. An ordinary timer overtakes it, which shows that the case needs the declaration.
func TestStrictTimeoutWaitsWhereAnOrdinaryTimerDoesNot(t *testing.T) {
	const lag = 200 // records
	for name, c := range map[string]struct {
		route func(texts) texts
		reply func(w *world)
	}{
		"a busy key before the first reply": {
			func(s texts) texts { return s.Map(slow(100*time.Millisecond, "slow")) },
			func(w *world) {
				for range lag {
					w.write(record(left, "paid", "slow", time.Now()))
				}
				w.write(record(left, "paid", "paid", time.Now()))
			},
		},
		"a fast clock": {
			func(s texts) texts { return s.Map(slow(100*time.Millisecond, "slow")) },
			func(w *world) {
				w.repeat(lag, 0, "slow", time.Now())
				w.write(record(left, "paid", "paid", time.Now().Add(10*time.Second)))
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			for isStrict, want := range map[bool][]string{false: {"paid", "unpaid"}, true: {"unpaid"}} {
				simulate(t, 1, func(t *testing.T, w *world) {
					top := stream.New("job")
					c.route(top.Stream(left)).Process("timeout", func(op *stream.Operator) paymentTimeout {
						if isStrict {
							op.StrictTimeouts()
						}
						return newPaymentTimeout(op)
					}).To(out)
					w.start(top)
					w.placeOrders()
					c.reply(w)
					require.ElementsMatch(t, want, w.output(30*time.Second), "strict: %v", isStrict)
				})
			}
		})
	}
}
