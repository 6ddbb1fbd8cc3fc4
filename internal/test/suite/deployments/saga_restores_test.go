package deployments

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// The topics of the travel booking.
const (
	tripTopic    = "in"
	replyTopic   = "other"
	commandTopic = "out"
	phaseTopic   = "new"
)

const stepTimeout = 2 * time.Minute

type step = saga.Step[int64]

func plainStep(name string) step {
	return step{Name: name, Do: saga.Send(topic(commandTopic), stream.Identity[int64]), Timeout: stepTimeout}
}

func undoableStep(name string) step {
	s := plainStep(name)
	s.Undo = s.Do
	return s
}

var mail, flight, hotel, ticket = plainStep("mail"), undoableStep("flight"), undoableStep("hotel"), plainStep("ticket")

var pay = step{Name: "pay", Do: mail.Do, Timeout: stepTimeout, Pivot: true}

func travelWith(steps ...step) release {
	return func(top *stream.Topology) { runBooking(top, top.Stream(topic(tripTopic)), steps...) }
}

func runBooking(top *stream.Topology, trips stream.Stream[string, int64], steps ...step) {
	saga.Saga[int64]{Name: "booking", Replies: replyTopic, Steps: steps}.Run(top, trips).
		Map(func(s saga.Status[int64]) string { return string(s.Phase) }).To(stream.NewTopic(phaseTopic, serde.String, serde.String))
}

var travel = travelWith(mail, flight, hotel, pay, ticket)

// An agency is the participant of all steps. It succeeds at every command.
type agency struct {
	*world
	answered map[[2]int64]bool // by partition and offset
}

func simulateAgency(t *testing.T, test func(t *testing.T, a *agency)) {
	simulate(t, func(t *testing.T, w *world) { test(t, &agency{w, map[[2]int64]bool{}}) })
}

// stepOf returns the step of a command, such as "hotel" or "hotel:undo".
func (a *agency) stepOf(r *kgo.Record) (saga.Command, string) {
	command, err := saga.CommandOf(r.Headers)
	require.NoError(a.t, err)
	_, step, _ := strings.Cut(command.ID, ":")
	return command, step
}

// serve answers commands until only those of the held steps are left.
func (a *agency) serve(held ...string) {
	for {
		a.settle()
		var replies []*kgo.Record
		for _, r := range a.read(commandTopic) {
			at := [2]int64{int64(r.Partition), r.Offset}
			if command, step := a.stepOf(r); !a.answered[at] && !slices.Contains(held, step) {
				a.answered[at], replies = true, append(replies, replyRecord(command.Key, command.Reply(nil, nil)))
			}
		}
		if len(replies) == 0 {
			return
		}
		kafkatest.Produce(a.t, a.addrs, replies...)
	}
}

func replyRecord(key string, value []byte) *kgo.Record {
	return &kgo.Record{Topic: replyTopic, Key: []byte(key), Value: value, Partition: flow.Murmur2.Place([]byte(key), partitions)}
}

// book starts trips with an event ID.
func (a *agency) book(tenant string, keys ...string) {
	for _, key := range keys {
		start := replyRecord(key, []byte("1"))
		start.Topic, start.Headers = tripTopic, event.Meta{ID: "booked-" + key, Tenant: tenant}.Headers()
		kafkatest.Produce(a.t, a.addrs, start)
	}
}

func (a *agency) cancel(key string) {
	kafkatest.Produce(a.t, a.addrs, replyRecord(key, []byte(`{"action":"cancel"}`)))
}

// commandsOf returns the steps of a trip's commands, in order, and once for each command ID.
func (a *agency) commandsOf(key string) (steps []string) {
	seen := map[string]bool{}
	for _, r := range a.read(commandTopic) {
		if command, step := a.stepOf(r); command.Key == key && !seen[command.ID] {
			seen[command.ID], steps = true, append(steps, step)
		}
	}
	return steps
}

func (a *agency) savepoint(r release) string {
	saved, err := take.Take(a.t.Context(), a.job(r), take.Options{Dest: a.dest})
	require.NoError(a.t, err)
	return saved.Location
}

// restore stops the application and restores a savepoint.
func (a *agency) restore(r release, o restore.Options) error {
	a.stop()
	o.Execute = true
	return restore.Run(a.t.Context(), a.job(r), o)
}

// cancelAcross takes a savepoint of a trip that waits for its flight. It then books the flight, cancels the trip and undoes it. A second
// trip does the same, but starts after the savepoint.
func (a *agency) cancelAcross(r release, savepoint func()) {
	a.start(r)
	a.book("", "ann")
	a.serve("flight")
	savepoint()
	a.book("", "bob", "cat")
	a.serve("hotel")
	a.cancel("ann")
	a.cancel("bob")
	a.serve()
	a.hasRows(phaseTopic, "ann=compensated", "bob=compensated", "cat=completed")
}

func (a *agency) requireStillCanceled() {
	<-time.After(stepTimeout + time.Minute) // a saga that has missed its replies sends its command again
	a.serve()
	for _, key := range []string{"ann", "bob"} {
		require.Equal(a.t, []string{"mail", "flight", "hotel", "hotel:undo", "flight:undo"}, a.commandsOf(key), key)
	}
	require.Equal(a.t, []string{"mail", "flight", "hotel", "pay", "ticket"}, a.commandsOf("cat"))
	a.hasRows(phaseTopic, "ann=compensated", "bob=compensated", "cat=completed")
}

func TestRestoreReadsSagaRepliesAgain(t *testing.T) {
	simulateAgency(t, func(t *testing.T, a *agency) {
		var saved string
		a.cancelAcross(travel, func() { saved = a.savepoint(travel) })
		require.ErrorContains(t, a.restore(travel, restore.Options{Savepoint: saved}), "add --replay-outputs")
		require.NoError(t, a.restore(travel, restore.Options{Savepoint: saved, ReplayOutputs: true}))
		a.start(travel)
		a.requireStillCanceled()
		require.Contains(t, a.log.String(), "Saga booking reads topic other again")
	})
}

// The replies to a trip that started after the savepoint are read before its start has passed the repartition topic.
func TestRestoreReadsSagaRepliesAgainDownstreamOfRepartition(t *testing.T) {
	repartitioned := func(top *stream.Topology) {
		runBooking(top, top.Stream(topic(tripTopic)).Repartition("trips"), mail, flight, hotel, pay, ticket)
	}
	simulateAgency(t, func(t *testing.T, a *agency) {
		var saved string
		a.cancelAcross(repartitioned, func() { saved = a.savepoint(repartitioned) })
		require.NoError(t, a.restore(repartitioned, restore.Options{Savepoint: saved, ReplayOutputs: true}))
		a.start(repartitioned)
		a.requireStillCanceled()

		require.NotContains(t, a.plan(repartitioned, ""), "Warnings")
		a.send(tripTopic, 0, "dan=1")
		a.settle()
		require.NotContains(t, a.plan(repartitioned, ""), "Warnings", "a start without an event ID carries its identity")
	})
}

func TestRenamedSagaKeepsItsCommandIDs(t *testing.T) {
	simulateAgency(t, func(t *testing.T, a *agency) {
		renamed := func(top *stream.Topology) {
			top.Renamed("booking", "trip")
			saga.Saga[int64]{Name: "trip", Replies: replyTopic, Steps: []step{mail, flight, hotel, pay, ticket}}.
				Run(top, top.Stream(topic(tripTopic))).
				Map(func(s saga.Status[int64]) string { return string(s.Phase) }).To(stream.NewTopic(phaseTopic, serde.String, serde.String))
		}
		var saved string
		a.cancelAcross(travel, func() { saved = a.savepoint(travel) })
		require.NoError(t, a.restore(renamed, restore.Options{Savepoint: saved, ReplayOutputs: true}))
		a.start(renamed)
		a.requireStillCanceled()
	})
}

func TestRollbackReadsSagaRepliesAgain(t *testing.T) {
	simulateAgency(t, func(t *testing.T, a *agency) {
		var id string
		a.cancelAcross(travel, func() { id = a.deploy(travel.and(paymentCounts)) })
		a.deployWith(travel, deploy.Options{Rollback: id, ReplayOutputs: true})
		a.requireStillCanceled()
	})
}

// Nothing in the reply topic shows that the abandoned release has sent the step.
func TestRestoredSagaUndoesCommandThatHadNoReply(t *testing.T) {
	retired := hotel
	retired.If = func(int64) bool { return false }
	car := undoableStep("car")
	good, bad := travelWith(flight, retired, car, pay), travelWith(flight, hotel, car, pay)
	simulateAgency(t, func(t *testing.T, a *agency) {
		a.start(good)
		a.book("", "ann", "bob")
		a.serve("flight")
		saved := a.savepoint(good)
		a.start(bad)
		a.serve("hotel")
		require.NoError(t, a.restore(good, restore.Options{Savepoint: saved, ReplayOutputs: true}))
		a.start(good)
		for _, key := range []string{"ann", "bob"} {
			a.cancel(key)
			a.serve("hotel", "car")
			require.Equal(t, []string{"flight", "hotel", "car", "car:undo", "hotel:undo", "flight:undo"}, a.commandsOf(key))
		}
	})
}

func TestRestoreNeedsWriteOnRepliesOnlyForAStepThatItLacks(t *testing.T) {
	simulateForm(t, byCommand, func(t *testing.T, w *world) {
		a, changed := &agency{w, map[[2]int64]bool{}}, travelWith(mail, flight, pay, ticket)
		a.start(travel)
		a.book("", "ann")
		a.serve("flight")
		o := restore.Options{Savepoint: a.savepoint(travel), ReplayOutputs: true, NoBackup: true, Again: true}
		a.serve("hotel")
		grant := a.denyTopic(kmsg.Produce, replyTopic)
		require.ErrorContains(t, a.restore(changed, o), "has sent step hotel, which this release lacks, so nothing would undo it; grant Write")
		require.NoError(t, a.restore(travel, o))
		require.Contains(t, a.log.String(), "the open commands of saga booking are not recorded")
		grant()
		a.start(travel)
		a.serve("hotel")
		require.Equal(t, []string{"mail", "flight", "hotel"}, a.commandsOf("ann"))
		require.NoError(t, a.restore(changed, o))
	})
}

func TestRestoreKeepsTheSagasThatAnOutageHides(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, changed := &agency{w, map[[2]int64]bool{}}, travelWith(mail, flight, pay, ticket)
		a.start(travel)
		a.book("", "ann")
		a.serve("flight")
		o := restore.Options{Savepoint: a.savepoint(travel), ReplayOutputs: true, NoBackup: true}
		a.serve("hotel")
		a.stop()
		for _, cause := range []*kerr.Error{kerr.NotLeaderForPartition, kerr.TopicAuthorizationFailed} {
			outage := a.cluster.Fault(kfake.Fault{
				Keys: []kmsg.Key{kmsg.Fetch}, Topic: app + "-booking-changelog", Err: cause, Count: -1,
			})
			require.ErrorContains(t, a.restore(changed, o), "try again when the topic is available")
			outage.Remove()
		}
		replies := len(a.read(replyTopic))
		require.NoError(t, a.restore(changed, o))
		require.Len(t, a.read(replyTopic), replies+1, "the open command is recorded")
	})
}

func TestRenamedSagaLeavesNoRowsAfterRestoreAndRetain(t *testing.T) {
	renamed := func(top *stream.Topology) {
		top.Renamed("booking", "journey")
		top.Renamed("journey", "trip")
		saga.Saga[int64]{Name: "trip", Replies: replyTopic, Retain: time.Minute, Steps: []step{flight}}.Run(top, top.Stream(topic(tripTopic)))
	}
	simulateForm(t, byCommand, func(t *testing.T, w *world) {
		a := &agency{w, map[[2]int64]bool{}}
		a.start(renamed)
		a.book("", "ann")
		a.serve("flight")
		saved := a.savepoint(renamed)
		a.book("", "bob")
		kafkatest.Produce(t, a.addrs, replyRecord("bob", []byte("malformed")))
		a.serve()
		require.NoError(t, a.restore(renamed, restore.Options{Savepoint: saved, ReplayOutputs: true}))
		a.start(renamed)
		<-time.After(2 * time.Minute)
		require.Equal(t, []string{"flight"}, a.commandsOf("bob"))
		a.hasRows(app + "-booking-changelog")
	})
}

// A restore reads a signal from its source and from the reply topic.
func TestRestoreDoesNotRepeatSignal(t *testing.T) {
	r := func(top *stream.Topology) {
		first, second := awaitStep(top, time.Hour), awaitStep(top, time.Hour)
		second.Name = "paid-again"
		runBooking(top, top.Stream(topic(tripTopic)), flight, first, second, pay)
	}
	simulateAgency(t, func(t *testing.T, a *agency) {
		a.start(r)
		a.book("", "ann")
		a.serve()
		saved := a.savepoint(r)
		a.signal("ann")
		a.serve()
		require.NoError(t, a.restore(r, restore.Options{Savepoint: saved, ReplayOutputs: true}))
		a.start(r)
		a.serve()
		require.Equal(t, []string{"flight"}, a.commandsOf("ann"))
		a.signal("ann")
		a.serve()
		require.Equal(t, []string{"flight", "pay"}, a.commandsOf("ann"))
	})
}

func TestRestoreRefusesDeletedSagaReplies(t *testing.T) {
	simulateAgency(t, func(t *testing.T, a *agency) {
		var saved string
		a.cancelAcross(travel, func() { saved = a.savepoint(travel) })
		a.deleteRecords(replyTopic)
		require.ErrorContains(t, a.restore(travel, restore.Options{Savepoint: saved, ReplayOutputs: true}),
			"a saga that was canceled or timed out since the savepoint will continue; to accept that, add --accept-gap")
	})
}

func TestRestoreKeepsRepliesToStoppedSagasWithoutFlags(t *testing.T) {
	simulateAgency(t, func(t *testing.T, a *agency) {
		a.start(travel)
		a.send(tripTopic, 0, "ann=1", "bob=1")
		a.serve("hotel")
		a.stop()
		a.cancel("ann")
		saved := a.savepoint(travel)
		a.cancel("bob")
		require.NoError(t, a.restore(travel, restore.Options{Savepoint: saved}))
		a.start(travel)
		a.serve()
		a.hasRows(phaseTopic, "ann=compensated", "bob=compensated")
	})
}

func TestForkReadsSharedSagaRepliesAgain(t *testing.T) {
	simulateAgency(t, func(t *testing.T, a *agency) {
		var saved string
		a.cancelAcross(travel, func() { saved = a.savepoint(travel) })
		a.stop()
		a.id, a.dir = "fork", t.TempDir()
		require.NoError(t, a.restore(travel, restore.Options{Savepoint: saved, ReplayOutputs: true}))
		require.Contains(t, a.log.String(), "Saga booking shares reply topic other with application bank")
		a.start(travel)
		a.requireStillCanceled()
	})
}

func TestBackfillDoesNotRunSagas(t *testing.T) {
	simulateAgency(t, func(t *testing.T, a *agency) {
		a.start(travel)
		a.send(tripTopic, 0, "ann=1")
		a.serve()
		for _, name := range []string{"booking", commandTopic, phaseTopic} {
			a.refused(travel.backfill(name, 1), deploy.Options{}, "cannot backfill")
		}
		a.deploy(travel.and(paymentCounts))
		a.hasRows("failed", "ann=1")
		require.Len(t, a.read(commandTopic), 5)
	})
}
