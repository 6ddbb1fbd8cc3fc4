package deployments

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

type paymentStream = stream.Stream[string, int64]

// screening returns a release that rejects one amount, and passes the other payments to book.
func screening(bad int64, book func(*stream.Topology, paymentStream)) release {
	return func(top *stream.Topology) {
		book(top, top.Stream(topic("in"), stream.OnError(stream.DeadLetter("failed")), noDisorder).TryMap(rejecting(bad)))
	}
}

func bookBalances(_ *stream.Topology, s paymentStream) {
	s.GroupByKey().Reduce("balances", add).Updates().To(topic("out"))
}

// failPayment starts a release, and pays 1 and 20.
func (w *world) failPayment(r release) {
	w.start(r)
	w.send("in", 0, "ann=1", "ann=20")
	w.settle()
}

// lastLetter requires all dead letters to be in one partition.
func (w *world) lastLetter() *dlq.Letter {
	letters := w.read("failed")
	return dlq.Parse(letters[len(letters)-1])
}

// redriveLast redrives the last dead letter, with consent if it needs that. It returns the doubt of the one that is last afterwards.
func (w *world) redriveLast() (doubt string) {
	l := w.lastLetter()
	if l.Doubt() != "" {
		l.Force()
	}
	kafkatest.Produce(w.t, w.addrs, l.Record("failed"))
	w.settle()
	return w.lastLetter().Doubt()
}

// resetApplication deletes what streamrun reset does.
func (w *world) resetApplication() {
	w.app.Leave()
	w.stop()
	deleted, err := w.admin.DeleteGroup(w.t.Context(), app)
	require.NoError(w.t, err)
	require.NoError(w.t, deleted.Err)
	if _, exists := w.topics()[inventory.TopicOf(app)]; exists {
		_, err = w.admin.DeleteTopics(w.t.Context(), append(w.inventory().Names(), inventory.TopicOf(app))...)
		require.NoError(w.t, err)
	}
	w.dir = w.t.TempDir()
}

func TestRedrivenPaymentCountsOnceAfterAReset(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.failPayment(screening(20, bookBalances))
		w.start(screening(0, bookBalances))
		require.Empty(t, w.redriveLast())
		w.resetApplication()
		w.start(screening(0, bookBalances))
		w.send("in", 1, "ann=300")
		w.hasRows("out", "ann=321")
		require.Contains(t, w.lastLetter().Doubt(), "a reset")
	})
}

func TestRedrivenPaymentThatReplacedItsRowSurvivesAReset(t *testing.T) {
	limits := func(bad int64) release {
		return func(top *stream.Topology) {
			top.Table(topic("in"), stream.OnError(stream.DeadLetter("failed"))).
				Map(func(n int64) int64 { return 100 / (n - bad) }).Updates().To(topic("out"))
		}
	}
	simulate(t, func(t *testing.T, w *world) {
		w.failPayment(limits(20))
		w.deleteRecords("in")
		w.start(limits(0))
		w.redriveLast()
		w.hasRows("out", "ann=5")
		w.resetApplication()
		w.start(limits(10))
		w.settle()
		w.redriveLast()
		w.hasRows("out", "ann=10")
	})
}

// A teller emits the balance after each payment.
type teller struct{ balances *state.Map[string, int64] }

func (p teller) Process(ctx *stream.Context[int64], r stream.Record[string, int64]) error {
	balance, _ := p.balances.Get(r.Key)
	p.balances.Put(r.Key, balance+r.Value)
	ctx.Emit(balance + r.Value)
	return nil
}

func TestRedrivenPaymentThatASinkLacksAfterABackfillReturns(t *testing.T) {
	for name, book := range map[string]func(*stream.Topology, paymentStream){
		"processor": func(_ *stream.Topology, s paymentStream) {
			s.Process("kept", func(op *stream.Operator) teller { return teller{op.Map[string, int64]("balances")} }).To(topic("out"))
		},
		"shared store": func(top *stream.Topology, s paymentStream) {
			shared := top.SharedMap[string, int64]("kept")
			s.Process("teller", func(op *stream.Operator) teller { return teller{op.Shared(shared)} }).To(topic("out"))
		},
		"guard": func(_ *stream.Topology, s paymentStream) {
			s.Deduplicate("kept", func(n int64) int64 { return n }, time.Hour).To(topic("out"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.failPayment(screening(20, book))
				w.deploy(screening(0, book).backfill("kept", 1))
				doubt := w.redriveLast()
				w.hasRecords("out", "ann=1")
				require.Contains(t, doubt, "to kept, but not to")
				w.redriveLast()
				require.Len(t, w.read("out"), 2)
			})
		})
	}
}

func TestRedrivenPaymentSkipsAFilledWindowWithALateOutput(t *testing.T) {
	book := func(_ *stream.Topology, s paymentStream) {
		hours := s.GroupByKey().Windowed(window.Tumbling(time.Hour))
		hours.Reduce("hourly", add).Final().MapRecord(func(r stream.Record[string, int64]) int64 { return r.Value }).To(topic("out"))
		hours.Late().To(topic("new"))
	}
	simulate(t, func(t *testing.T, w *world) {
		w.failPayment(screening(20, book))
		w.deploy(screening(0, book).backfill("hourly", 1))
		require.Empty(t, w.redriveLast())
		w.send("in", 600, "ann=300")
		w.hasRecords("out", "ann=21")
	})
}

// The backfill writes no dead letter for the second check, so the redrive is the payment's only way into the store.
func TestRedrivenPaymentThatFailedLaterInABackfillIsNotDropped(t *testing.T) {
	for _, between := range []string{"redrive", "repartition"} {
		checks := func(first, second int64) release {
			return screening(first, func(top *stream.Topology, s paymentStream) {
				if between == "repartition" {
					s = s.Repartition("again")
				}
				bookBalances(top, s.TryMap(rejecting(second)))
			})
		}
		t.Run(between, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.failPayment(checks(20, 20))
				if between == "redrive" {
					w.start(checks(0, 20))
					w.redriveLast()
				} else {
					w.dropState = []string{"failed"} // the backfill cannot tell that the dead letter from the source is that of this record
				}
				w.deploy(checks(0, 20).backfill("balances", 1))
				w.start(checks(0, 0).backfill("balances", 1))
				require.Contains(t, w.redriveLast(), "a backfill may have")
				w.redriveLast()
				w.hasRows("out", "ann=21")
			})
		})
	}
}

func TestRedrivenPaymentAroundDeployments(t *testing.T) {
	fixed, since := screening(0, bookBalances), morning.Add(time.Minute)
	filled := fixed.backfill("balances", 1)
	for name, test := range map[string]struct {
		change     func(*world)
		sink, want string
	}{
		"corrected sink": {func(w *world) { w.deploy(fixed.backfill("balances", 1, stream.CorrectSinks())) }, "out", "ann=321"},
		"before Since": {func(w *world) {
			w.deploy(fixed.backfill("balances", 1, stream.Since(since)).and(func(top *stream.Topology) { top.DroppedBefore("balances", since) }))
		}, "out", "ann=300"},
		"rollback": {func(w *world) { w.deployWith(fixed, deploy.Options{Rollback: w.deploy(filled)}) }, "out", "ann=321"},
		"rollback to the savepoint": {func(w *world) {
			w.deployWith(fixed, deploy.Options{Rollback: w.deploy(filled), ReplayOutputs: true})
		}, "out", "ann=321"},
		"filled and renamed": {func(w *world) {
			w.deploy(filled)
			w.start(screening(0, func(top *stream.Topology, s paymentStream) {
				top.Renamed("balances", "accounts")
				top.Backfill("accounts", 1)
				s.GroupByKey().Reduce("accounts", add).Updates().To(topic("out"))
			}))
		}, "out", "ann=321"},
		"copied table": {func(w *world) {
			w.deploy(screening(0, func(_ *stream.Topology, s paymentStream) {
				accounts := s.GroupByKey().Reduce("balances", add)
				accounts.Updates().To(topic("out"))
				accounts.GroupBy("bank", all).Reduce("total", add, subtract).Updates().To(topic("new"))
			}).backfill("total", 1))
		}, "new", "all=321"},
		"current rows": {func(w *world) {
			w.deploy(screening(0, func(top *stream.Topology, s paymentStream) {
				accounts := s.GroupByKey().Reduce("balances", add)
				accounts.Updates().To(topic("out"))
				s.JoinTable(accounts, func(n, _ int64) int64 { return n }).GroupByKey().Reduce("known", add).Updates().To(topic("new"))
			}).backfill("known", 1, stream.CurrentRows("balances")))
		}, "new", "ann=321"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.failPayment(screening(20, bookBalances))
				test.change(w)
				require.Empty(t, w.redriveLast())
				w.send("in", 2, "ann=300")
				w.hasRows(test.sink, test.want)
			})
		})
	}
}
