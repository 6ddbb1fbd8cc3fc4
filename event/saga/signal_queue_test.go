package saga_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// awaiting runs the checkout with an Await for each name after its first step, and with a dead-letter topic.
func awaiting(undo saga.Action[Order], names ...string) *stream.Topology {
	top, checkout := stream.New("shop"), newCheckout()
	for i, name := range names {
		await := saga.Await(top.Stream(reviews).Filter(func(Review) bool { return true }), withReview)
		checkout.Steps = slices.Insert(checkout.Steps, 1+i, saga.Step[Order]{Name: name, Do: await, Undo: undo, Timeout: time.Hour})
	}
	checkout.Run(top, top.Stream(orders, stream.OnError(stream.DeadLetter("dead")))).To(statuses)
	return top
}

var noUndo saga.Action[Order]

func (s *shop) accept(by, eventID string) { s.acceptAt(by, eventID, noon) }

func (s *shop) acceptAt(by, eventID string, at time.Time) {
	s.SendRecord(reviews, stream.Record[string, Review]{
		Key: "a", Value: Review{by, true}, Time: at, Headers: event.Meta{ID: eventID}.Headers(),
	})
}

func (s *shop) deadLetter() stream.Record[[]byte, []byte] {
	s.t.Helper()
	letters := s.ReceivedBytes("dead")
	require.Len(s.t, letters, 1)
	return letters[0]
}

func TestEachSignalSatisfiesOneAwait(t *testing.T) {
	long := strings.Repeat("\xff", 300)
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		for _, ids := range [][]string{{"", ""}, {"r1", "r1", "r2"}, {long + "1", long + "1", long + "2"}} {
			s := newShop(t, awaiting(noUndo, "first", "second"), vary)
			s.start("a", "e1")
			s.reply(s.command("reserves"), nil)
			for i, id := range ids {
				require.Empty(t, s.commands("charges"))
				s.acceptAt("risk", id, noon.Add(time.Duration(i)*time.Millisecond))
			}
			s.command("charges")
			require.Equal(t, "pen, accepted by risk, accepted by risk", s.status("a").Data.Item)
			require.Empty(t, s.ReceivedBytes("dead"))
		}
	})
}

func TestEarlySignalThatFollowsRefusedOneIsConsumed(t *testing.T) {
	s := newShop(t, reviewed(2, withReview))
	s.start("a", "e1")
	s.Send(reviews, "a", Review{By: "risk"}, noon)
	s.accept("audit", "")
	s.reply(s.command("reserves"), nil)
	s.reply(s.command("charges"), nil)
	s.reply(s.command("shipments"), nil)
	require.Equal(t, saga.Status[Order]{Data: Order{"pen, accepted by audit", 250, "r-7"}, Phase: saga.Completed}, s.status("a"))
	require.Empty(t, s.drops())
}

func TestSignalAfterTimeoutBecomesOneDeadLetter(t *testing.T) {
	s := newShop(t, awaiting(saga.Send(flights, stream.Identity[Order]), "first", "second"))
	s.start("a", "e1")
	s.reply(s.command("reserves"), nil)
	s.Sleep(time.Hour + time.Second)
	s.reply(s.command("releases"), nil)
	s.accept("risk", "r1")
	s.accept("risk", "r1")
	require.Regexp(t, `key "a": signal "r1" for step \w+ is unmatched: the saga is compensated`,
		string(s.deadLetter().Headers.Get(flow.HeaderError)))
	require.Empty(t, s.commands("flights"), "an Await that has received nothing is not undone")
}

func TestExpiredSignalCanBeRedriven(t *testing.T) {
	s := newShop(t, awaiting(noUndo, "review"))
	s.accept("risk", "r1")
	s.Sleep(25 * time.Hour)
	letter := s.deadLetter()
	s.start("a", "e1")
	s.reply(s.command("reserves"), nil)
	s.redrive(letter)
	s.redrive(letter)
	require.Equal(t, "pen, accepted by risk", s.status("a").Data.Item)
	require.Equal(t, map[string]int64{"checkout unmatched": 1, "checkout duplicate": 1}, s.drops())
}

func TestWaitingSignalsAreLimited(t *testing.T) {
	s := newShop(t, awaiting(noUndo, "review"))
	s.start("a", "e1")
	for i := range 65 {
		s.accept(fmt.Sprint(i), fmt.Sprint(i))
	}
	require.Contains(t, string(s.deadLetter().Value), `"event_id":"64","outcome":"unmatched","error":"64 signals are already waiting`)
	s.reply(s.command("reserves"), nil)
	require.Equal(t, "pen, accepted by 0", s.status("a").Data.Item)
	require.Len(t, s.ReceivedBytes("dead"), 63)
}

func TestUndoOfAwaitHasWhatItReceived(t *testing.T) {
	var refunds []string
	refund := saga.Call(func(_ context.Context, c saga.Command, o Order) (Order, error) {
		refunds = append(refunds, fmt.Sprintf("%s of %s, undoes %q", c.ID[33:], o.Item, c.Undoes))
		if c.Attempt == 1 {
			return o, errDown
		}
		return o, nil
	})
	s := newShop(t, awaiting(refund, "first", "second"))
	s.start("a", "e1")
	s.reply(s.command("reserves"), nil)
	s.accept("risk", "r1")
	s.request("a", "cancel")
	s.Sleep(2 * time.Second)
	s.reply(s.command("releases"), nil)
	require.Equal(t, slices.Repeat([]string{`first:undo of pen, accepted by risk, undoes ""`}, 2), refunds)
	require.Equal(t, saga.Compensated, s.status("a").Phase)
}

func (s *shop) redrive(letter stream.Record[[]byte, []byte]) {
	origin := flow.PlaceOf(replies.Name, 0, 1, letter.Time.UnixMilli())
	headers := letter.Headers.With(flow.HeaderRedriven, []byte("dead 0/0")).With(flow.HeaderOrigin, []byte(origin))
	s.SendRecord(replies, stream.Record[string, []byte]{Key: "a", Value: letter.Value, Time: letter.Time, Headers: headers})
}

func TestRedrivenSignalsReachEveryAwaitAtAnyAge(t *testing.T) {
	for _, delay := range []time.Duration{25 * time.Hour, 72 * time.Hour} {
		s := newShop(t, awaiting(noUndo, "first", "second"))
		s.accept("risk", "r1")
		s.accept("audit", "r2")
		s.Sleep(delay)
		s.Send(orders, "a", pen, noon.Add(delay))
		letters := s.ReceivedBytes("dead")
		require.Len(t, letters, 2)
		s.redrive(letters[0])
		s.reply(s.command("reserves"), nil)
		s.redrive(letters[1])
		require.Equal(t, "pen, accepted by risk, accepted by audit", s.status("a").Data.Item)
		require.Empty(t, s.ReceivedBytes("dead"))
	}
}

func TestSignalThatHasExpiredAtTheStartIsRedrivenToEveryAwait(t *testing.T) {
	s := newShop(t, awaiting(noUndo, "first", "second"))
	s.accept("risk", "r1")
	s.Sleep(20 * time.Hour)
	s.accept("audit", "r2")
	s.Sleep(20 * time.Hour)
	s.Send(orders, "a", pen, noon.Add(40*time.Hour))
	s.reply(s.command("reserves"), nil)
	s.redrive(s.deadLetter())
	require.Equal(t, "pen, accepted by audit, accepted by risk", s.status("a").Data.Item)
}

func TestRepeatedSignalOfEndedSagaIsNotReported(t *testing.T) {
	s := newShop(t, awaiting(noUndo, "first", "second"))
	s.start("a", "e1")
	s.accept("risk", "r1")
	s.accept("audit", "r10")
	for _, topic := range []string{"reserves", "charges", "shipments"} {
		s.reply(s.command(topic), nil)
	}
	s.CrashAndWipe()
	s.accept("risk", "r1")
	require.Empty(t, s.ReceivedBytes("dead"))
	s.accept("risk", "r2")
	s.redrive(s.deadLetter())
	require.Contains(t, string(s.deadLetter().Value), `"event_id":"r2","outcome":"unmatched","error":"the saga is completed`)
}

// A bad release omits the Await. The restored one reads the reply topic again, and consumes the signal.
func TestRestoredSagaRefundsSignalThatAbandonedRunHasReported(t *testing.T) {
	release := func(awaits bool) *stream.Topology {
		top, checkout := stream.New("shop"), newCheckout()
		checkout.Steps[0].Undo = saga.Call(func(_ context.Context, _ saga.Command, o Order) (Order, error) { return o, nil })
		checkout.Steps = slices.Insert(checkout.Steps, 0, saga.Step[Order]{
			Name: "review", Do: saga.Await(top.Stream(reviews), withReview), Undo: saga.Send(flights, stream.Identity[Order]),
			Timeout: time.Hour, If: func(Order) bool { return awaits },
		})
		checkout.Run(top, top.Stream(orders, stream.OnError(stream.DeadLetter("dead")))).To(statuses)
		return top
	}
	bad := newShop(t, release(false))
	bad.start("a", "e1")
	bad.accept("risk", "r1")
	bad.request("a", "cancel")

	s := newShop(t, release(true))
	s.start("a", "e1")
	require.Error(t, s.Fails(func() { s.Restore(stream.New("stopped")) }))
	for _, r := range bad.ReceivedBytes(replies.Name) {
		s.Send(replies, "a", r.Value, r.Time)
	}
	s.Restore(release(true))
	assert.Equal(t, []Order{{Item: "pen, accepted by risk", Cents: 250}}, s.Values(flights), "the refund has the signal")
	assert.Contains(t, string(s.deadLetter().Headers.Get(flow.HeaderError)), "the saga has taken it after all")
}
