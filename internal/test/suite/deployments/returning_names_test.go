package deployments

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

func TestTableDoesNotReturnToOffsetsThatOutlivedIt(t *testing.T) {
	lookups := balances(1).and(func(top *stream.Topology) {
		top.Stream(topic("in")).JoinTable(top.Table(topic("other")), add).To(topic("new"))
	})
	simulate(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		w.send("other", 0, clockKey(0)+"=100")
		id := w.deploy(lookups)
		w.settle()
		w.deployWith(balances(1), deploy.Options{Rollback: id})
		kafkatest.SetTopicConfigs(t, w.addrs, "other", map[string]string{"cleanup.policy": "compact"})
		for range 3 { // compaction moves the start of this partition past its offset
			w.send("other", 1, clockKey(1)+"=200")
		}
		w.cluster.Compact()
		again := lookups.rebuilt()
		w.deploy(again.following(w.remedy(again, "already read from topic other", "top.Backfill")))
		w.send("in", 2, clockKey(0)+"=1", clockKey(1)+"=2")
		w.hasRecords("new", clockKey(0)+"=101", clockKey(1)+"=202")
	})
}

// withBonus adds a second sum to sumOnly, and writes that instead.
var withBonus release = func(top *stream.Topology) {
	type account struct{ Sum, Bonus int64 }
	both := func(a account, n int64) account { return account{a.Sum + n, a.Bonus + n} }
	top.Stream(topic("in")).GroupByKey().Aggregate("accounts", func() account { return account{} }, both).
		Updates().Map(func(a account) int64 { return a.Bonus }).To(topic("out"))
}

// sumsIn adds each record to all its state variables, and emits the last one.
type sumsIn []*state.Value[int64]

func (s sumsIn) Process(ctx *stream.Context[int64], r stream.Record[string, int64]) error {
	var sum int64
	for _, v := range s {
		sum, _ = v.Get()
		v.Set(sum + r.Value)
	}
	ctx.Emit(sum + r.Value)
	return nil
}

func variables(names ...string) release {
	return func(top *stream.Topology) {
		top.Stream(topic("in")).Process("accounts", func(op *stream.Operator) (s sumsIn) {
			for _, name := range names {
				s = append(s, op.Value[int64](name))
			}
			return s
		}).To(topic("out"))
	}
}

func TestDroppedNameReturnsOnlyAfterItWasErased(t *testing.T) {
	for kind, c := range map[string]struct{ without, with release }{
		"field": {sumOnly, withBonus}, "variable": {variables("Sum"), variables("Sum", "Bonus")},
	} {
		for _, how := range []string{"rollback", "restore", "backfill"} {
			t.Run(kind+" "+how, func(t *testing.T) {
				simulate(t, func(t *testing.T, w *world) {
					w.start(c.without)
					id, again, want := w.deploy(c.with), c.with.rebuilt(), []string{"ann=1", "bob=1"}
					w.send("in", 0, "ann=100", "bob=100")
					w.settle()
					without := c.without.rebuilt()
					if how == "rollback" {
						w.deployWith(c.without, deploy.Options{Rollback: id})
					} else {
						w.deploy(without.following(w.remedy(without, "Bonus was removed", "top.Dropped")))
					}
					w.send("in", 1, "bob=5")
					w.settle()
					switch how {
					case "restore":
						w.remedy(again, "Bonus was dropped and is back", `"streamrun restore" with the deployed version`)
						w.restoreAndStart(without, restore.Options{})
					case "backfill":
						again, want = again.following(w.remedy(again, "Bonus was dropped and is back", "top.Backfill")), []string{"ann=101", "bob=106"}
					}
					w.deploy(again)
					w.send("in", 2, "ann=1", "bob=1")
					w.hasRows("out", want...)
				})
			})
		}
	}
}

// The release that has read the store's input without it is not the last one.
func TestDroppedStoreDoesNotReturnWithAGap(t *testing.T) {
	var other release = func(top *stream.Topology) { top.Table(topic("other")) }
	simulate(t, func(t *testing.T, w *world) {
		for _, r := range []release{other.and(balances(1)), other.rebuilt().following(`top.Dropped("balances")`), other} {
			w.start(r)
			w.send("in", 0, "ann=100")
			w.settle()
		}
		again := other.and(balances(1))
		w.deleteRecords("out") // its sink returns too
		w.deploy(again.following(w.remedy(again, "its old rows lack the records processed since", "top.Backfill")))
		w.send("in", 1, "ann=1")
		w.hasRows("out", "ann=301")
	})
}

func TestMigrationRunsAgainAfterGoingBack(t *testing.T) {
	type before struct{ Sum int64 }
	type after struct{ Sum, Tenfold int64 }
	var next release = func(top *stream.Topology) {
		top.Migrate("accounts", func(b before) (after, error) { return after{b.Sum, 10 * b.Sum}, nil })
		top.Stream(topic("in")).GroupByKey().
			Aggregate("accounts", func() after { return after{} }, func(a after, n int64) after { return after{a.Sum + n, a.Tenfold + 10*n} }).
			Updates().Map(func(a after) int64 { return a.Tenfold }).To(topic("out"))
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(sumOnly)
		w.send("in", 0, "ann=100")
		w.settle()
		w.deploy(next)
		w.dropState = []string{"accounts:Tenfold"}
		w.start(release(sumOnly).rebuilt())
		w.send("in", 1, "ann=20")
		w.settle()
		w.dropState = nil
		w.deploy(next.rebuilt())
		w.send("in", 2, "ann=3")
		w.hasRows("out", "ann=1230")
	})
}

func TestTableDoesNotReturnAfterItsTombstonesHaveExpired(t *testing.T) {
	var joined release = func(top *stream.Topology) { balances(1)(top); lookups["table"](top).To(topic("new")) }
	simulate(t, func(t *testing.T, w *world) {
		kafkatest.SetTopicConfigs(t, w.addrs, "other", map[string]string{"cleanup.policy": "compact"})
		w.start(joined)
		w.send("other", 0, clockKey(0)+"=1", clockKey(1)+"=1", "ann=10")
		w.settle()
		w.deploy(balances(1).and(func(top *stream.Topology) { top.Dropped("other") }))
		w.send("other", 1, "ann")
		w.send("other", 2, "bob=2", "cy=2", "dan=2", "eve=2")
		w.cluster.Compact()
		w.deploy(joined.rebuilt().following(w.remedy(joined.rebuilt(), "would miss changes", "top.Backfill")))
		w.send("in", 3, "ann=1", "bob=3")
		w.hasRecords("new", "bob=6")
	})
}

func TestNewStoreStartsOnASourceWhoseTombstonesHaveExpired(t *testing.T) {
	rows := func(name string) release {
		return balances(1).and(func(top *stream.Topology) { top.Stream(topic("other")).ToTable(name).Updates().To(topic("new")) })
	}
	simulate(t, func(t *testing.T, w *world) {
		kafkatest.SetTopicConfigs(t, w.addrs, "other", map[string]string{"cleanup.policy": "compact"})
		w.start(rows("first"))
		w.send("other", 0, clockKey(0)+"=1", clockKey(1)+"=1")
		w.settle()
		w.deploy(balances(1).and(func(top *stream.Topology) { top.Dropped("first") }))
		w.send("other", 1, "ann")
		w.send("other", 2, "ann=2")
		w.cluster.Compact()
		w.deploy(rows("second"))
		w.hasRows("new", clockKey(0)+"=1", clockKey(1)+"=1", "ann=2")
	})
}

func TestSourceDoesNotReturnToExpiredOffsets(t *testing.T) {
	forwarding := balances(1).and(func(top *stream.Topology) { top.Stream(topic("other")).To(topic("new")) })
	simulate(t, func(t *testing.T, w *world) {
		w.start(forwarding)
		w.send("other", 0, "ann=1")
		w.settle()
		w.deploy(balances(1))
		w.send("other", 1, "ann=2")
		w.deleteRecords("other")
		w.send("other", 2, "ann=3")
		w.settle()
		w.refused(forwarding.rebuilt(), deploy.Options{}, "streamrun restore --accept-gap")
		w.stop()
		location, err := w.app.Savepoint(t.Context(), w.dest)
		require.NoError(t, err)
		require.NoError(t, restore.Run(t.Context(), w.job(forwarding), restore.Options{Savepoint: location, Execute: true, AcceptGap: true}))
		w.start(forwarding)
		w.hasRecords("new", "ann=1", "ann=3")
	})
}
