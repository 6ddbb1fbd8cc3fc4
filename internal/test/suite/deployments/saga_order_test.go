package deployments

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// signalTopic is a topic of the test world that the booking does not use otherwise.
const signalTopic = "failed"

func addSignal(sum, signal int64) (int64, error) { return sum + signal, nil }

func awaitStep(top *stream.Topology, d time.Duration) step {
	return step{Name: "paid", Timeout: d, Do: saga.Await(top.Stream(topic(signalTopic)), addSignal)}
}

func (a *agency) signal(key string) {
	r := replyRecord(key, []byte("5"))
	r.Topic = signalTopic
	kafkatest.Produce(a.t, a.addrs, r)
}

func (a *agency) phases(key string) (l []string) {
	for _, r := range a.read(phaseTopic) {
		if string(r.Key) == key {
			l = append(l, string(r.Value))
		}
	}
	return l
}

func TestEarlyCancelIsRepeatedAfterRestore(t *testing.T) {
	for name, r := range map[string]release{
		"pivot first": travelWith(pay, ticket),
		"await first": func(top *stream.Topology) {
			runBooking(top, top.Stream(topic(tripTopic)), awaitStep(top, time.Hour), pay, ticket)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateAgency(t, func(t *testing.T, a *agency) {
				a.start(r)
				a.book("", "zed")
				a.serve()
				saved := a.savepoint(r)
				placed := time.Now()
				<-time.After(time.Second)
				a.signal("ann")
				a.settle()
				a.cancel("ann")
				a.settle()
				start := replyRecord("ann", []byte("1")) // the outbox relay was slow
				start.Topic, start.Headers, start.Timestamp = tripTopic, event.Meta{ID: "e1"}.Headers(), placed
				kafkatest.Produce(t, a.addrs, start)
				a.serve()
				require.Equal(t, []string{"compensated"}, a.phases("ann"))
				require.Empty(t, a.commandsOf("ann"))
				require.NoError(t, a.restore(r, restore.Options{Savepoint: saved, ReplayOutputs: true}))
				a.start(r)
				a.serve()
				require.Empty(t, a.commandsOf("ann"), "phases: %v", a.phases("ann"))
			})
		})
	}
}

func TestSagaOfReusedKeySurvivesRestore(t *testing.T) {
	r := func(top *stream.Topology) {
		saga.Saga[int64]{Name: "booking", Replies: replyTopic, Retain: time.Minute, Steps: []step{flight, hotel, pay}}.
			Run(top, top.Stream(topic(tripTopic))).
			Map(func(s saga.Status[int64]) string { return string(s.Phase) }).To(stream.NewTopic(phaseTopic, serde.String, serde.String))
	}
	simulateAgency(t, func(t *testing.T, a *agency) {
		a.start(r)
		a.book("", "zed")
		a.serve()
		saved := a.savepoint(r)
		a.book("", "ann")
		a.serve()
		<-time.After(2 * time.Minute)
		start := replyRecord("ann", []byte("1"))
		start.Topic, start.Headers = tripTopic, event.Meta{ID: "second"}.Headers()
		kafkatest.Produce(t, a.addrs, start)
		a.serve("hotel")
		require.Equal(t, []string{"flight", "hotel", "pay", "flight", "hotel"}, a.commandsOf("ann"))
		require.NoError(t, a.restore(r, restore.Options{Savepoint: saved, ReplayOutputs: true, ReplayInto: []string{"booking"}}))
		a.start(r)
		a.serve()
		<-time.After(5 * time.Minute)
		a.serve()
		require.Equal(t, []string{"flight", "hotel", "pay", "flight", "hotel", "pay"}, a.commandsOf("ann"))
	})
}

func TestDowntimeDoesNotTimeOutSignal(t *testing.T) {
	for _, kind := range []string{"backlog", "repartition", "plain"} {
		t.Run(kind, func(t *testing.T) {
			r := func(top *stream.Topology) {
				in := top.Stream(topic(signalTopic))
				if kind == "repartition" {
					in = in.Repartition("by-order")
				}
				if kind == "backlog" {
					in = in.Filter(func(v int64) bool { return v > 0 })
				}
				paid := step{Name: "paid", Timeout: 10 * time.Minute, Do: saga.Await(in, addSignal)}
				runBooking(top, top.Stream(topic(tripTopic)), flight, paid, pay)
			}
			simulateAgency(t, func(t *testing.T, a *agency) {
				a.start(r)
				keys := []string{"ann", "bob", "cat", "dan", "eve", "fay"}
				a.book("", keys...)
				a.serve()
				a.stop()
				if kind == "backlog" {
					var l []*kgo.Record
					for i := range 20000 {
						r := replyRecord(fmt.Sprint("k", i), []byte("0"))
						r.Topic = signalTopic
						l = append(l, r)
					}
					kafkatest.Produce(t, a.addrs, l...)
				}
				for _, k := range keys {
					a.signal(k)
				}
				<-time.After(11 * time.Minute)
				a.start(r)
				a.serve()
				got := map[string]int{}
				for _, k := range keys {
					got[fmt.Sprint(a.commandsOf(k))]++
				}
				require.Equal(t, map[string]int{"[flight pay]": 6}, got)
			})
		})
	}
}

// The hotel is slow, so an operator cancels during the second attempt, and names that attempt.
func TestCancelOfSecondAttemptIsRepeatedAfterRestore(t *testing.T) {
	simulateAgency(t, func(t *testing.T, a *agency) {
		a.start(travel)
		a.book("", "ann")
		a.serve("hotel")
		saved := a.savepoint(travel)
		<-time.After(stepTimeout + 10*time.Second)
		all := a.read(commandTopic)
		c, _ := a.stepOf(all[len(all)-1])
		require.Equal(t, 2, c.Attempt)
		kafkatest.Produce(t, a.addrs, replyRecord("ann", fmt.Appendf(nil, `{"action":"cancel","id":%q,"attempt":2}`, c.ID)))
		a.serve()
		want := []string{"mail", "flight", "hotel", "hotel:undo", "flight:undo"}
		require.Equal(t, want, a.commandsOf("ann"))
		require.NoError(t, a.restore(travel, restore.Options{Savepoint: saved, ReplayOutputs: true}))
		a.start(travel)
		a.serve()
		require.Equal(t, want, a.commandsOf("ann"))
	})
}

// One history has three tenants, parallel steps, a signal, a repartition, a rename and a restore.
func TestSagaFeaturesTogetherSurviveRenameAndRestore(t *testing.T) {
	version := func(v int) release {
		return func(top *stream.Topology) {
			h := hotel
			h.Parallel = true
			if v == 2 {
				h.Name, h.ID = "room", "hotel"
			}
			w := awaitStep(top, 10*time.Minute)
			w.If = func(n int64) bool { return n > 1 }
			runBooking(top, top.Stream(topic(tripTopic)).Repartition("trips"), flight, h, w, pay, ticket)
		}
	}
	simulateAgency(t, func(t *testing.T, a *agency) {
		send := func(topic, key, tenant, value string) {
			r := replyRecord(key, []byte(value))
			r.Topic, r.Headers = topic, event.Meta{ID: topic + key, Tenant: tenant}.Headers()
			kafkatest.Produce(t, a.addrs, r)
		}
		got := func() map[string]string {
			m, seen := map[string]string{}, map[string]bool{}
			for _, r := range a.read(commandTopic) {
				if c, s := a.stepOf(r); !seen[c.ID] {
					seen[c.ID] = true
					m[c.Key+"/"+c.Tenant] += fmt.Sprintf("%s=%s ", s, r.Value)
				}
			}
			return m
		}
		a.start(version(1))
		send(tripTopic, "a", "x", "1")
		send(tripTopic, "a", "y", "2")
		a.serve("hotel")
		saved := a.savepoint(version(1))
		send(signalTopic, "a", "z", "5") // before its start
		a.settle()
		send(tripTopic, "a", "z", "3")
		send(tripTopic, "b", "x", "4")
		send(tripTopic, "b", "y", "4")
		a.serve("hotel")
		require.Contains(t, a.plan(version(2), ""), "Verdict: rolling")
		a.start(version(2))
		send(replyTopic, "b", "y", `{"action":"cancel"}`)
		a.serve()
		send(signalTopic, "a", "y", "7")
		a.serve()
		<-time.After(11 * time.Minute)
		a.serve()
		undone := "flight=4 hotel=4 hotel:undo=4 flight:undo=4 "
		want := map[string]string{"a/x": "flight=1 hotel=1 pay=1 ticket=1 ", "a/y": "flight=2 hotel=2 pay=9 ticket=9 ",
			"a/z": "flight=3 hotel=3 pay=8 ticket=8 ", "b/x": undone, "b/y": undone}
		require.Equal(t, want, got())
		require.NoError(t, a.restore(version(1), restore.Options{Savepoint: saved, ReplayOutputs: true}))
		a.start(version(1))
		a.serve()
		<-time.After(11 * time.Minute)
		a.serve()
		require.Equal(t, want, got())
		ends := map[string]int{}
		for _, p := range append(a.phases("a"), a.phases("b")...) {
			ends[p]++
		}
		require.Equal(t, []int{6, 4}, []int{ends["completed"], ends["compensated"]})
	})
}
