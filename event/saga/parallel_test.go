package saga_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var (
	flights = stream.NewTopic("flights", serde.String, serde.JSON[Order]())
	hotels  = stream.NewTopic("hotels", serde.String, serde.JSON[Order]())
	cars    = stream.NewTopic("cars", serde.String, serde.JSON[Order]())
)

// newTrip books three things at once, each of which appends its name to the receipt, and then charges.
func newTrip(attempts int) saga.Saga[Order] {
	trip := saga.Saga[Order]{Name: "checkout", Replies: replies.Name}
	for i, topic := range []stream.Topic[string, Order]{flights, hotels, cars} {
		send := saga.Send(topic, stream.Identity[Order])
		trip.Steps = append(trip.Steps, saga.Step[Order]{
			Name: topic.Name, Do: send, Undo: send, Parallel: i > 0, Attempts: attempts, Timeout: time.Duration(3-i) * time.Minute,
			Apply: func(o Order, _ []byte) (Order, error) { o.Receipt += topic.Name + " "; return o, nil },
		})
	}
	trip.Steps = append(trip.Steps, saga.Step[Order]{Name: "charge", Do: saga.Send(charges, Order.cents), Pivot: true})
	return trip
}

func (s *shop) branches() (flight, hotel, car saga.Command) {
	return s.command("flights"), s.command("hotels"), s.command("cars")
}

func TestParallelStepsAreSentTogetherAndJoined(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		s := newShop(t, topologyOf(newTrip(1)), vary)
		s.start("a", "e1")
		flight, hotel, car := s.branches()
		s.reply(hotel, nil)
		s.reply(hotel, nil)
		s.reply(flight, nil)
		require.Empty(t, s.commands("charges"))
		s.reply(car, nil)
		s.reply(s.command("charges"), nil)
		require.Equal(t, saga.Status[Order]{Data: Order{"pen", 250, "hotels flights cars "}, Phase: saga.Completed}, s.status("a"))
		require.Equal(t, map[string]int64{"checkout duplicate": 1}, s.drops())
	})
}

func TestRefusedBranchUndoesFinishedAndOpenOnes(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		s := newShop(t, topologyOf(newTrip(1)), vary)
		s.start("a", "e1")
		flight, hotel, car := s.branches()
		s.reply(car, nil)
		s.reply(hotel, errDeclined)
		undo := s.command("flights")
		require.Equal(t, flight.ID, undo.Undoes)
		s.reply(flight, nil)
		s.reply(undo, nil)
		s.reply(s.command("cars"), nil)
		require.Empty(t, s.commands("hotels"))
		require.Equal(t, saga.Status[Order]{
			Data: Order{"pen", 250, "cars "}, Phase: saga.Compensated, Reason: "step hotels was refused: declined",
		}, s.status("a"))
	})
}

func TestBranchesHaveTheirOwnDeadlinesAndAttempts(t *testing.T) {
	s := newShop(t, topologyOf(newTrip(3)))
	s.start("a", "e1")
	flight, _, _ := s.branches()
	counts := func() []int {
		return []int{len(s.commands("flights")), len(s.commands("hotels")), len(s.commands("cars"))}
	}
	s.reply(flight, errDown)
	s.Sleep(2 * time.Second)
	require.Equal(t, []int{1, 0, 0}, counts())
	s.Sleep(time.Minute)
	require.Equal(t, []int{0, 0, 1}, counts())
	s.Sleep(65 * time.Second)
	require.Equal(t, []int{0, 1, 1}, counts())
	s.Sleep(59 * time.Second)
	require.Equal(t, "step cars timed out", s.status("a").Reason)
	require.Equal(t, saga.Compensating, s.status("a").Phase)
}

func TestStuckBranchHoldsBackTimersButNotReplies(t *testing.T) {
	broken := true
	trip := newTrip(1)
	trip.Steps[1].Apply = func(o Order, _ []byte) (Order, error) {
		if broken {
			return o, errDown
		}
		return o, nil
	}
	s := newShop(t, topologyOf(trip))
	s.start("a", "e1")
	flight, hotel, _ := s.branches()
	s.reply(hotel, nil)
	s.Sleep(time.Hour)
	s.reply(flight, nil)
	require.Equal(t, saga.Status[Order]{
		Data: Order{"pen", 250, "flights "}, Phase: saga.Running, Step: "hotels", Attempt: 1, Stuck: true,
		Reason: "step hotels succeeded, but its reply cannot be applied: service unavailable",
	}, s.status("a"))

	broken = false
	s.request("a", "retry")
	s.Sleep(time.Second)
	s.reply(s.command("hotels"), nil)
	s.reply(s.command("cars"), nil)
	require.Equal(t, "charge", s.status("a").Step)
}

func TestSkipOfRemovedStepSkipsNoBranch(t *testing.T) {
	trip := newTrip(1)
	trip.Steps = append(newCheckout().Steps[:1], trip.Steps...)
	s := newShop(t, topologyOf(trip))
	s.start("a", "e1")
	s.reply(s.command("reserves"), nil)
	flight, hotel, car := s.branches()
	s.Restore(topologyOf(newTrip(1)))
	for _, c := range []saga.Command{flight, hotel, car} {
		s.reply(c, errDeclined)
	}
	s.request("a", "skip")
	s.request("a", "skip")
	s.Sleep(time.Second)
	s.branches()
	require.Empty(t, s.commands("charges"))
	require.False(t, s.status("a").Stuck)
}

func TestLateReplyToBranchWithoutUndoIsNoConflict(t *testing.T) {
	trip := newTrip(1)
	trip.Steps[2].Undo = saga.Action[Order]{}
	s := newShop(t, topologyOf(trip))
	s.start("a", "e1")
	flight, _, car := s.branches()
	s.reply(flight, errDeclined)
	trip.Steps[2].Parallel = false
	trip.Steps[2], trip.Steps[3] = trip.Steps[3], trip.Steps[2]
	s.Restore(topologyOf(trip))
	s.reply(car, nil)
	s.reply(s.command("hotels"), nil)
	require.Equal(t, saga.Compensated, s.status("a").Phase)
	require.Zero(t, s.rows(".stuck-sagas"))
}

func TestOmittedBranchIsNotAwaited(t *testing.T) {
	for omitted := range 3 {
		trip := newTrip(1)
		trip.Steps[omitted].If = func(Order) bool { return false }
		s := newShop(t, topologyOf(trip))
		s.start("a", "e1")
		for i, topic := range []string{"flights", "hotels", "cars"} {
			if i != omitted {
				s.reply(s.command(topic), nil)
			}
			require.Empty(t, s.commands(topic))
		}
		require.Equal(t, "charge", s.status("a").Step)
	}
}
