package saga_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/serde"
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

func TestFirstStepThatIsPivotWaitsForItsPlaceInReplyTopic(t *testing.T) {
	checkout := newCheckout()
	checkout.Steps = checkout.Steps[1:]
	s := newShop(t, topologyOf(checkout))
	s.start("a", "e1")
	charge := s.command("charges")
	ready := s.ReceivedBytes(replies.Name)
	require.Len(t, ready, 1)
	require.Equal(t, `{"id":"`+charge.ID+`","attempt":0,"outcome":"ready"}`, string(ready[0].Value))
	require.Equal(t, []saga.Status[Order]{{Data: pen, Phase: saga.Running, Step: "charge", Attempt: 1}}, s.Values(statuses))

	// After a restore, a cancel request that followed that record is rejected again. So is one that followed only a reply.
	for _, first := range [][]byte{ready[0].Value, charge.Reply(nil, errDown)} {
		s = newShop(t, topologyOf(checkout))
		s.Send(replies, "a", first, noon)
		s.request("a", "cancel")
		s.start("a", "e1")
		require.Equal(t, saga.Running, s.status("a").Phase)
	}
}

// After a restore, a saga's timer is late. The timestamps still show that its key was used again after Retain.
func TestKeyIsReusableByTimestampsOfRecords(t *testing.T) {
	checkout := newCheckout()
	checkout.Retain = time.Hour
	s := newShop(t, topologyOf(checkout))
	start := func(eventID string, at time.Time) int {
		s.SendRecord(orders, stream.Record[string, Order]{Key: "a", Value: pen, Time: at, Headers: event.Meta{ID: eventID}.Headers()})
		return len(s.commands("reserves"))
	}
	began := noon.Add(-24 * time.Hour)
	s.SendRecord(orders, stream.Record[string, Order]{Key: "a", Value: pen, Time: began, Headers: event.Meta{ID: "e1"}.Headers()})
	reserve := s.command("reserves")
	require.Zero(t, start("e2", noon), "the saga is open")
	s.Send(replies, "a", reserve.Reply(nil, errDeclined), began.Add(time.Hour))
	require.Zero(t, start("e2", began.Add(119*time.Minute)))
	require.Zero(t, start("e1", began.Add(119*time.Minute)), "a repeated start")
	require.Equal(t, 1, start("e2", began.Add(2*time.Hour)))
}

func TestLateEndOfSagaNeitherShortensRetainNorLosesNextCancel(t *testing.T) {
	checkout := newCheckout()
	checkout.Retain = time.Hour
	began := noon.Add(-24 * time.Hour)
	endLate := func() *shop {
		s := newShop(t, topologyOf(checkout))
		s.SendRecord(orders, stream.Record[string, Order]{Key: "a", Value: pen, Time: began, Headers: event.Meta{ID: "e1"}.Headers()})
		s.Send(replies, "a", s.command("reserves").Reply(nil, errDeclined), began)
		return s
	}
	s := endLate()
	s.start("a", "e2")
	require.Empty(t, s.commands("reserves"), "the saga has only just ended")

	s, reused := endLate(), began.Add(2*time.Hour)
	s.Send(replies, "a", []byte(`{"action":"cancel"}`), reused)
	s.SendRecord(orders, stream.Record[string, Order]{Key: "a", Value: pen, Time: reused, Headers: event.Meta{ID: "e2"}.Headers()})
	require.Empty(t, s.commands("reserves"))
	require.Equal(t, saga.Compensating, s.status("a").Phase)
}

// The history before a restore has run the saga twice. If the restored job dropped the second start, no saga would undo that run's steps.
func TestStartThatWasRepeatedAfterRetainRunsAgainDespiteLateTimer(t *testing.T) {
	checkout := newCheckout()
	checkout.Retain = time.Hour
	s, began := newShop(t, topologyOf(checkout)), noon.Add(-24*time.Hour)
	for _, at := range []time.Time{began, began.Add(time.Hour)} {
		s.SendRecord(orders, stream.Record[string, Order]{Key: "a", Value: pen, Time: at, Headers: event.Meta{ID: "e1"}.Headers()})
		s.Send(replies, "a", s.command("reserves").Reply(nil, errDeclined), at)
	}
}

func TestCancelExpiresRelativeToStartAndNotToLaterRecords(t *testing.T) {
	s, began := newShop(t, topologyOf(newCheckout())), noon.Add(-48*time.Hour)
	s.Send(orders, "a", pen, began)
	s.reply(s.command("reserves"), errDown)
	s.Send(replies, "a", []byte(`{"action":"cancel"}`), began)
	require.Equal(t, saga.Compensating, s.status("a").Phase)
}

// Before a restore, the start may have come first, and the replies to its commands may be lost.
func TestEarlyCancelUndoesAllThatStartCouldHaveSent(t *testing.T) {
	checkout := newCheckout()
	first, second := checkout.Steps[0], checkout.Steps[0]
	second.Name, second.Parallel = "second", true
	top := stream.New("shop")
	answers := stream.NewTopic("answers", serde.String, serde.String)
	await := saga.Await(top.Stream(answers), func(o Order, _ string) (Order, error) { return o, nil })
	checkout.Steps = append([]saga.Step[Order]{{Name: "ask", Do: await, Timeout: time.Hour}, first, second}, checkout.Steps[1:]...)
	checkout.Run(top, top.Stream(orders)).To(statuses)
	s := newShop(t, top)
	s.Send(answers, "a", "yes", noon)
	s.request("a", "cancel")
	s.start("a", "e1")
	var undone []string
	for range 2 {
		undo := s.command("releases")
		undone = append(undone, strings.Split(undo.ID, ":")[1])
		s.reply(undo, nil)
	}
	require.ElementsMatch(t, []string{"reserve", "second"}, undone)
	require.Empty(t, s.commands("reserves"))
	require.Equal(t, saga.Compensated, s.status("a").Phase)
}

func TestFinalStatusIsTheLast(t *testing.T) {
	s := newShop(t, topologyOf(newCheckout()))
	s.start("a", "e1")
	reserve := s.command("reserves")
	s.reply(reserve, errDeclined)
	require.Len(t, s.Values(statuses), 2)
	s.reply(reserve, nil)
	require.Equal(t, 1, s.rows(".stuck-sagas"))
	s.request("a", "skip")
	require.Zero(t, s.rows(".stuck-sagas"))
	require.Empty(t, s.Values(statuses))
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

func TestExpiredCancelCanBeRedriven(t *testing.T) {
	for _, wait := range []time.Duration{time.Second, 25 * time.Hour} { // it expires by its timestamp, or by its timer
		s := newShop(t, awaiting(noUndo))
		s.Send(replies, "a", []byte(`{"action":"cancel","reason":"too dear"}`), noon.Add(-24*time.Hour))
		s.Sleep(wait)
		s.start("a", "e1")
		require.Equal(t, saga.Running, s.status("a").Phase)
		letter := s.deadLetter()
		require.Contains(t, string(letter.Value), `{"action":"cancel","reason":"too dear","outcome":"unmatched","error":"`)
		s.redrive(letter)
		s.reply(s.command("releases"), nil)
		require.Equal(t, saga.Status[Order]{Data: pen, Phase: saga.Compensated, Reason: "canceled: too dear"}, s.status("a"))
	}
}

// A restore reads an expired request again, without the time that had passed before its start.
func TestEarlyCancelExpiresByTimestampsInEitherOrder(t *testing.T) {
	for age, want := range map[time.Duration]saga.Phase{24*time.Hour - time.Millisecond: saga.Compensating, 24 * time.Hour: saga.Running} {
		for _, startsFirst := range []bool{false, true} {
			s := newShop(t, topologyOf(newCheckout()))
			if startsFirst {
				s.start("a", "e1")
			}
			s.Send(replies, "a", []byte(`{"action":"cancel"}`), noon.Add(-age))
			if !startsFirst {
				s.start("a", "e1")
			}
			require.Equal(t, want, s.status("a").Phase)
			if want == saga.Running {
				require.Equal(t, map[string]int64{"checkout unmatched": 1}, s.drops())
				s.request("a", "cancel")
				require.Equal(t, saga.Compensating, s.status("a").Phase, "the request can be sent again")
			}
		}
	}
}

func TestStartWithFutureTimestampCanBeCanceled(t *testing.T) {
	s := newShop(t, topologyOf(newCheckout()))
	s.Send(orders, "a", pen, noon.AddDate(0, 0, 2))
	s.request("a", "cancel")
	require.Equal(t, saga.Compensating, s.status("a").Phase)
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

func TestLargeHeadersOfReplyDoNotStopNextCall(t *testing.T) {
	checkout := newCheckout()
	checkout.Steps = checkout.Steps[:2]
	checkout.Steps[1] = saga.Step[Order]{Name: "call", Do: saga.Call(func(_ context.Context, _ saga.Command, o Order) (Order, error) {
		return o, nil
	})}
	s := newShop(t, topologyOf(checkout), streamtest.MaxMessageBytes(1_000_000))
	s.Send(orders, "a", Order{Receipt: strings.Repeat("x", 200<<10)}, noon)
	s.SendRecord(replies, stream.Record[string, []byte]{
		Key: "a", Value: s.command("reserves").Reply(nil, nil), Time: noon, Headers: stream.Headers{}.With("baggage", make([]byte, 900_000)),
	})
	require.Equal(t, saga.Completed, s.status("a").Phase)
}
