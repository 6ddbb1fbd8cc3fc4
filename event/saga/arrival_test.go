package saga_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestCancelThatOvertakesItsStartIsKept(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		s := newShop(t, topologyOf(newCheckout()), vary)
		s.request("a", "cancel")
		s.Sleep(23 * time.Hour)
		s.start("a", "e1")
		require.Empty(t, s.commands("reserves"))
		s.reply(s.command("releases"), nil)
		require.Equal(t, saga.Status[Order]{Data: pen, Phase: saga.Compensated, Reason: "canceled: no reason given"}, s.status("a"))
		require.Zero(t, s.rows(".early")+s.rows(".early-due"))
		require.Empty(t, s.drops())
	})
}

func TestEarlyCancelPreventsPivotThatIsFirstStep(t *testing.T) {
	checkout := newCheckout()
	checkout.Steps = checkout.Steps[1:]
	s := newShop(t, topologyOf(checkout))
	s.request("a", "cancel")
	s.start("a", "e1")
	require.Empty(t, s.commands("charges"))
	require.Equal(t, saga.Compensated, s.status("a").Phase)
}

func TestEarlyCancelExpiresAndIsCounted(t *testing.T) {
	for retain, kept := range map[time.Duration]time.Duration{0: 24 * time.Hour, time.Hour: time.Hour} {
		checkout := newCheckout()
		checkout.Retain = retain
		s := newShop(t, topologyOf(checkout))
		s.request("a", "cancel")
		s.Sleep(kept - time.Second)
		require.Empty(t, s.drops())
		s.Sleep(time.Second)
		require.Equal(t, map[string]int64{"checkout unmatched": 1}, s.drops())
		require.Zero(t, s.rows(""))
		s.start("a", "e1")
		require.Equal(t, saga.Running, s.status("a").Phase)
	}
}

// After a restore, the replies of a saga can be read before its start.
func TestRejectedCancelStaysRejectedIfHistoryOvertakesStart(t *testing.T) {
	before, after := newShop(t, topologyOf(newCheckout())), newShop(t, topologyOf(newCheckout()))
	before.start("a", "e1")
	reserve := before.command("reserves")
	before.reply(reserve, nil)

	after.reply(reserve, nil)
	after.request("a", "cancel")
	after.reply(before.command("charges"), nil)
	after.start("a", "e1")
	require.Equal(t, "ship", after.status("a").Step)
	require.Equal(t, "r-7", after.status("a").Data.Receipt)
	require.Empty(t, after.commands("releases"))
}

func TestEarlyRecordsAreLimited(t *testing.T) {
	for size, fit := range map[int]int{1: 256, 300 << 10: 2} {
		top := stream.New("shop")
		newCheckout().Run(top, top.Stream(orders, stream.OnError(stream.DeadLetter("dead")))).To(statuses)
		s := newShop(t, top, streamtest.MaxMessageBytes(1_000_000))
		cancel := []byte(`{"action":"cancel","reason":"` + strings.Repeat("x", size) + `"}`)
		for range fit {
			s.Send(replies, "a", cancel, noon)
		}
		require.Empty(t, s.drops())
		s.Send(replies, "a", cancel, noon)
		s.request("a", "cancel")
		require.Len(t, s.ReceivedBytes("dead"), 2, "nothing is kept behind a record that did not fit")
		s.start("a", "e1")
		require.Equal(t, saga.Compensating, s.status("a").Phase)
	}
}

func TestMisplacedStartIsRejectedUnlessRepartitioned(t *testing.T) {
	value, err := orders.Value.Append(nil, pen)
	require.NoError(t, err)
	const wrong = 1 // Murmur2 places the key in partition 0 of 2
	s := newShop(t, topologyOf(newCheckout()), streamtest.Partitions(2))
	require.ErrorContains(t, s.Fails(func() { s.SendBytes(orders.Name, wrong, []byte("a"), value, noon) }),
		`the start is in partition 1, but Murmur2 places the replies for key "a" in partition 0 of topic checkout-replies`)

	top := stream.New("shop")
	newCheckout().Run(top, top.Stream(orders).Repartition("starts")).To(statuses)
	s = newShop(t, top, streamtest.Partitions(2))
	s.SendBytes(orders.Name, wrong, []byte("a"), value, noon)
	s.reply(s.command("reserves"), nil)
	require.Equal(t, "charge", s.status("a").Step)
}

func TestCallsMayReturnDataUpToTheLimit(t *testing.T) {
	for _, size := range []int{460 << 10, 512<<10 - 100} {
		fill := saga.Call(func(_ context.Context, _ saga.Command, o Order) (Order, error) {
			o.Receipt = strings.Repeat("x", size)
			return o, nil
		})
		s := newShop(t, topologyOf(saga.Saga[Order]{Name: "checkout", Replies: replies.Name, Steps: []saga.Step[Order]{
			{Name: "a", Do: fill}, {Name: "b", Do: fill}, {Name: "c", Do: fill},
		}}), streamtest.MaxMessageBytes(1_000_000))
		s.Send(orders, "a", Order{Receipt: strings.Repeat("y", size)}, noon)
		require.Equal(t, saga.Completed, s.status("a").Phase)
		require.Len(t, s.status("a").Data.Receipt, size)
		require.Empty(t, s.drops())
	}
}
