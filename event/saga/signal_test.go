package saga_test

import (
	"errors"
	"slices"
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

type Review struct {
	By       string
	Accepted bool
}

var reviews = stream.NewTopic("reviews", serde.String, serde.JSON[Review]())

func withReview(o Order, r Review) (Order, error) {
	if !r.Accepted {
		return o, stream.Permanent(errors.New("rejected by " + r.By))
	}
	o.Item += ", accepted by " + r.By
	return o, nil
}

// reviewed waits for a review before the step with the given index.
func reviewed(before int, apply func(Order, Review) (Order, error)) *stream.Topology {
	top, checkout := stream.New("shop"), newCheckout()
	review := saga.Step[Order]{Name: "review", Do: saga.Await(top.Stream(reviews), apply), Timeout: 48 * time.Hour}
	checkout.Steps = slices.Insert(checkout.Steps, before, review)
	checkout.Run(top, top.Stream(orders)).To(statuses)
	return top
}

func TestSignalCountsWheneverItArrives(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		for arrival := range 3 {
			s := newShop(t, reviewed(1, withReview), vary)
			for i, next := range []func(){func() { s.start("a", "e1") }, func() { s.reply(s.command("reserves"), nil) }, func() {}} {
				if i == arrival {
					require.Empty(t, s.commands("charges"))
					s.Send(reviews, "a", Review{"risk", true}, noon)
					s.Send(reviews, "a", Review{"audit", false}, noon)
				}
				next()
			}
			s.reply(s.command("charges"), nil)
			s.reply(s.command("shipments"), nil)
			require.Equal(t, saga.Status[Order]{Data: Order{"pen, accepted by risk", 250, "r-7"}, Phase: saga.Completed}, s.status("a"))
			require.Equal(t, map[string]int64{"checkout unmatched": 1}, s.drops())
			s.Sleep(31 * 24 * time.Hour)
			require.Zero(t, s.rows(".signals")+s.rows(".early"))
		}
	})
}

func TestRefusedOrMissingSignalCompensates(t *testing.T) {
	s := newShop(t, reviewed(1, withReview))
	for _, key := range []string{"rejected", "ignored"} {
		s.start(key, "e1")
		s.reply(s.command("reserves"), nil)
	}
	s.SendRecord(reviews, stream.Record[string, Review]{Key: "ignored", Deleted: true, Time: noon})
	s.Send(reviews, "rejected", Review{By: "risk"}, noon)
	s.reply(s.command("releases"), nil)
	s.Sleep(48*time.Hour - time.Second)
	require.Empty(t, s.commands("releases"))
	s.Sleep(2 * time.Second)
	s.Send(reviews, "ignored", Review{"risk", true}, noon)
	s.reply(s.command("releases"), nil)
	require.Equal(t, saga.Status[Order]{Data: pen, Phase: saga.Compensated, Reason: "step review was refused: rejected by risk"},
		s.status("rejected"))
	require.Equal(t, saga.Status[Order]{Data: pen, Phase: saga.Compensated, Reason: "step review timed out"}, s.status("ignored"))
	require.Equal(t, map[string]int64{"checkout unmatched": 1}, s.drops())
}

func TestAwaitIsPivotOnlyOnceItsSignalHasArrived(t *testing.T) {
	top, checkout := stream.New("shop"), newCheckout()
	checkout.Steps[1] = saga.Step[Order]{Name: "review", Do: saga.Await(top.Stream(reviews), withReview), Timeout: time.Hour, Pivot: true}
	checkout.Run(top, top.Stream(orders)).To(statuses)
	s := newShop(t, top)
	for _, key := range []string{"accepted", "canceled", "ignored"} {
		s.start(key, "e1")
		s.reply(s.command("reserves"), nil)
	}
	s.Send(reviews, "accepted", Review{"risk", true}, noon)
	s.request("accepted", "cancel")
	require.True(t, s.command("shipments").Retriable)
	s.request("canceled", "cancel")
	s.reply(s.command("releases"), nil)
	s.Sleep(time.Hour + time.Second)
	require.Equal(t, "ignored", s.command("releases").Key)
}

func TestSagaThatIsStuckBehindPivotAcceptsAnotherSignal(t *testing.T) {
	s := newShop(t, reviewed(2, withReview))
	s.start("a", "e1")
	s.reply(s.command("reserves"), nil)
	s.reply(s.command("charges"), nil)
	s.Sleep(49 * time.Hour)
	require.True(t, s.status("a").Stuck)
	s.Send(reviews, "a", Review{By: "risk"}, noon)
	require.Equal(t, "step review was refused: rejected by risk", s.status("a").Reason)
	require.True(t, s.status("a").Stuck)
	s.Send(reviews, "a", Review{"audit", true}, noon)
	require.Equal(t, "ship", s.status("a").Step)
}

func TestSignalThatCannotBeAppliedIsKeptForRetry(t *testing.T) {
	broken := true
	s := newShop(t, reviewed(0, func(o Order, r Review) (Order, error) {
		if broken {
			panic("boom")
		}
		return withReview(o, r)
	}))
	s.start("a", "e1")
	s.Send(reviews, "a", Review{"risk", true}, noon)
	require.Regexp(t, `cannot be applied: panic at signal_test.go:\d+: boom`, s.status("a").Reason)
	s.CrashAndWipe()
	broken = false
	s.request("a", "retry")
	require.Equal(t, "pen, accepted by risk", s.status("a").Data.Item)
}

func TestRetryUsesCorrectedSignal(t *testing.T) {
	for name, c := range map[string]struct {
		eventID  string
		reported int64
	}{"new event ID": {"r3", 2}, "same event ID": {"r1", 1}, "no event ID": {"", 2}} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, reviewed(0, func(o Order, r Review) (Order, error) {
				if r.By == "???" {
					return o, errors.New("garbled")
				}
				return withReview(o, r)
			}))
			s.start("a", "e1")
			s.accept("???", "r1")
			s.accept("???", "r2")
			s.request("a", "retry")
			s.accept("risk", c.eventID)
			require.True(t, s.status("a").Stuck)
			require.Empty(t, s.drops(), "a signal stays until another one has taken its place")

			s.CrashAndWipe()
			s.request("a", "retry")
			require.Equal(t, "pen, accepted by risk", s.status("a").Data.Item)
			require.False(t, s.status("a").Stuck)
			require.Len(t, s.commands("reserves"), 1)
			require.Equal(t, map[string]int64{"checkout unmatched": c.reported}, s.drops())
		})
	}
}

func TestRetryLeavesSignalOfAnotherAwait(t *testing.T) {
	apply := func(o Order, r Review) (Order, error) {
		if r.By == "???" {
			return o, errors.New("garbled")
		}
		return withReview(o, r)
	}
	top, checkout := stream.New("shop"), newCheckout()
	events := top.Stream(reviews)
	for i, name := range []string{"risk", "audit"} {
		checkout.Steps = slices.Insert(checkout.Steps, i, saga.Step[Order]{Name: name, Do: saga.Await(events, apply), Timeout: time.Hour})
	}
	checkout.Run(top, top.Stream(orders)).To(statuses)
	s := newShop(t, top)
	s.start("a", "e1")
	s.accept("???", "r1")
	s.accept("audit", "r2")
	s.request("a", "retry")
	require.Equal(t, "pen", s.status("a").Data.Item)
	require.True(t, s.status("a").Stuck)
	require.Contains(t, s.status("a").Reason, "the same event ID")

	s.accept("risk", "r1")
	s.request("a", "retry")
	require.Equal(t, "pen, accepted by risk, accepted by audit", s.status("a").Data.Item)
}

func TestRefusalOfSignalCountsWhileItsBranchRestarts(t *testing.T) {
	top, checkout := stream.New("shop"), newCheckout()
	checkout.Steps[0].Apply = func(o Order, _ []byte) (Order, error) { return o, errDown }
	review := saga.Step[Order]{Name: "review", Do: saga.Await(top.Stream(reviews), withReview), Timeout: time.Hour, Parallel: true}
	checkout.Steps = slices.Insert(checkout.Steps, 1, review)
	checkout.Run(top, top.Stream(orders)).To(statuses)
	s := newShop(t, top)
	s.start("a", "e1")
	s.reply(s.command("reserves"), nil)
	s.request("a", "retry")
	s.Send(reviews, "a", Review{By: "risk"}, noon)
	require.Equal(t, saga.Compensating, s.status("a").Phase)
}

func TestSignalSelectsItsTenant(t *testing.T) {
	s := newShop(t, reviewed(0, withReview))
	s.startFor("acme", "e1")
	s.startFor("globex", "e1")
	s.SendRecord(reviews, stream.Record[string, Review]{
		Key: "a", Value: Review{"risk", true}, Time: noon, Headers: event.Meta{ID: "r1", Tenant: "globex"}.CloudEvents(),
	})
	require.Equal(t, "globex", s.command("reserves").Tenant)
}

func TestUnusedAndOversizedSignalsAreReported(t *testing.T) {
	s := newShop(t, reviewed(0, withReview))
	s.Send(reviews, "nobody", Review{}, noon)
	s.Sleep(24*time.Hour + time.Second)
	require.Equal(t, map[string]int64{"checkout unmatched": 1}, s.drops())
	require.ErrorContains(t, s.Fails(func() { s.Send(reviews, "a", Review{By: strings.Repeat("x", 512<<10)}, noon) }),
		"cannot encode the event for saga step review: it has")
}

func (o Order) isExpensive() bool { return o.Cents > 1000 }

func TestTripOfTheManual(t *testing.T) {
	top := stream.New("shop")
	bookFlight, bookHotel := saga.Send(flights, stream.Identity[Order]), saga.Send(hotels, stream.Identity[Order])
	cancelFlight, cancelHotel := bookFlight, bookHotel
	trip := saga.Saga[Order]{Name: "trip", Replies: "trip-replies", Steps: []saga.Step[Order]{
		{Name: "flight", Do: bookFlight, Undo: cancelFlight},
		{Name: "hotel", Do: bookHotel, Undo: cancelHotel, Parallel: true},
		{Name: "review", Do: saga.Await(top.Stream(reviews), withReview), Timeout: 48 * time.Hour, If: Order.isExpensive},
		{Name: "pay", Do: saga.Send(charges, Order.cents), Pivot: true},
	}}
	trip.Run(top, top.Stream(orders)).To(statuses)
	s := newShop(t, top)
	s.Send(orders, "cheap", pen, noon)
	s.Send(orders, "expensive", Order{Cents: 5000}, noon)
	for _, c := range append(s.commands("flights"), s.commands("hotels")...) {
		s.Send(stream.NewTopic(c.ReplyTo, serde.String, serde.Bytes), c.Key, c.Reply(nil, nil), noon)
	}
	require.Equal(t, "cheap", s.command("charges").Key)
	s.Send(reviews, "expensive", Review{"risk", true}, noon)
	require.Equal(t, "expensive", s.command("charges").Key)
}
