package deployments

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const paymentTopic, paymentRetain, paymentTimeout = "installments", 30 * time.Second, 20 * time.Second

// installments waits for a deposit and a balance, which have no event IDs. It refunds the deposit if the balance does not come.
func installments(top *stream.Topology) {
	await := saga.Await(top.Stream(topic(paymentTopic)).Repartition("by-trip"), addSignal)
	saga.Saga[int64]{Name: "booking", Replies: replyTopic, Retain: paymentRetain, Steps: []step{
		flight,
		{Name: "deposit", Do: await, Undo: flight.Undo, Timeout: paymentTimeout},
		{Name: "balance", Do: await, Timeout: paymentTimeout},
		pay,
	}}.Run(top, top.Stream(topic(tripTopic), stream.OnError(stream.DeadLetter("failed")))).
		Map(func(s saga.Status[int64]) string { return string(s.Phase) }).To(stream.NewTopic(phaseTopic, serde.String, serde.String))
}

func simulateInstallments(t *testing.T, test func(t *testing.T, a *agency)) {
	simulateForm(t, embedded, func(t *testing.T, w *world) {
		kafkatest.CreateTopic(t, w.addrs, paymentTopic, partitions, nil)
		w.start(installments)
		test(t, &agency{w, map[[2]int64]bool{}})
	})
}

func (a *agency) payInstallment(key string) {
	r := replyRecord(key, []byte("5"))
	r.Topic = paymentTopic
	kafkatest.Produce(a.t, a.addrs, r)
	a.settle()
}

func TestRestoreKeepsRedrivenSignals(t *testing.T) {
	simulateInstallments(t, func(t *testing.T, a *agency) {
		a.payInstallment("ann")
		a.payInstallment("ann")
		saved := a.savepoint(installments)
		<-time.After(paymentRetain + 5*time.Second)
		a.book("", "ann")
		a.serve()
		a.redrive(nil)
		a.serve()
		a.hasRows(phaseTopic, "ann=completed")

		require.NoError(t, a.restore(installments, restore.Options{Savepoint: saved, ReplayOutputs: true}))
		a.start(installments)
		a.serve()
		a.hasRows(phaseTopic, "ann=completed")
		require.Equal(t, []string{"flight", "pay"}, a.commandsOf("ann"))
	})
}

func TestSignalThatRestoreMovesToAnotherOffsetCountsOnce(t *testing.T) {
	simulateInstallments(t, func(t *testing.T, a *agency) {
		a.book("", "ann")
		a.serve("flight")
		saved := a.savepoint(installments)
		a.serve()
		a.payInstallment("ann")
		require.NoError(t, a.restore(installments, restore.Options{Savepoint: saved, ReplayOutputs: true}))
		a.start(installments)
		<-time.After(paymentTimeout + 5*time.Second)
		a.serve()
		require.Equal(t, []string{"flight", "deposit:undo", "flight:undo"}, a.commandsOf("ann"))
		require.Empty(t, a.read("failed"), "the signal has kept its ID, so it is a duplicate")

		a.payInstallment("ann")
		require.Len(t, a.read("failed"), 1)
		require.Contains(t, string(a.lastLetter().Value), "the saga is compensated")
	})
}

func TestRestoreWithoutCurrentSagasWarns(t *testing.T) {
	const changelog = app + "-booking-changelog"
	changed := travelWith(mail, flight, pay, ticket)
	for name, lose := range map[string]func(a *agency){
		"deleted": func(a *agency) {
			_, err := a.admin.DeleteTopic(a.t.Context(), changelog)
			require.NoError(a.t, err)
		},
		"corrupt": func(a *agency) {
			kafkatest.Produce(a.t, a.addrs, &kgo.Record{Topic: changelog, Key: []byte("saga\x00ann"), Value: []byte{0xc1}})
		},
		"fork": func(a *agency) { a.id = "fork" },
	} {
		t.Run(name, func(t *testing.T) {
			simulateForm(t, embedded, func(t *testing.T, w *world) {
				a := &agency{w, map[[2]int64]bool{}}
				a.start(travel)
				a.book("", "ann")
				a.serve("flight")
				o := restore.Options{Savepoint: a.savepoint(travel), ReplayOutputs: true, NoBackup: true}
				a.serve("hotel")
				a.stop()
				lose(a)
				require.NoError(t, a.restore(changed, o))
				require.Contains(t, a.log.String(), "the open commands of saga booking are unknown")
			})
		})
	}
}
