package deployments

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func balancesFrom(top *stream.Topology, least int64) numberStream {
	return top.Stream(topic("in")).Filter(func(n int64) bool { return n >= least }).GroupByKey().Reduce("balances", add).Updates()
}

func isPositive(n int64) bool { return n > 0 }

func TestBackfillIsRefusedIfATopicOfRowsCannotBeCorrected(t *testing.T) {
	for name, write := range map[string]func(rows numberStream, to string){
		"custom partitioner": func(rows numberStream, to string) {
			rows.To(topic(to).PartitionBy("first", func(string, int) int { return 0 }))
		},
		"shared with events": func(rows numberStream, to string) {
			rows.To(topic(to))
			rows.Filter(func(n int64) bool { return n < 0 }).To(topic("out"))
		},
		"filtered":      func(rows numberStream, to string) { rows.Filter(isPositive).To(topic(to)) },
		"repartitioned": func(rows numberStream, to string) { rows.Repartition("again").To(topic(to)) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				if name == "filtered" || name == "repartitioned" {
					_, err := w.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, "out")
					require.NoError(t, err)
				}
				sums := func(least int64, to string) release {
					return func(top *stream.Topology) { write(balancesFrom(top, least), to) }
				}
				w.start(sums(0, "out"))
				w.send("in", 0, "ann=1", "ann=10")
				w.hasRows("out", "ann=11")
				w.refused(sums(10, "out").backfill("balances", 1), deploy.Options{}, "write the past to a new sink")
				w.deploy(sums(10, "new").backfill("balances", 1))
				w.hasRows("new", "ann=10")
			})
		})
	}
}

func TestBackfillOfAProcessorIsRefusedOnlyIfItsSinkHoldsRows(t *testing.T) {
	for state, balances := range map[string]func(*stream.Topology, paymentStream) paymentStream{
		"own state": func(_ *stream.Topology, s paymentStream) paymentStream {
			return s.Process("kept", func(op *stream.Operator) teller { return teller{op.Map[string, int64]("balances")} })
		},
		"shared store": func(top *stream.Topology, s paymentStream) paymentStream {
			shared := top.SharedMap[string, int64]("kept")
			return s.Process("teller", func(op *stream.Operator) teller { return teller{op.Shared(shared)} })
		},
	} {
		for _, sink := range []string{"compacted", "upsert", "events"} {
			t.Run(state+", "+sink, func(t *testing.T) {
				simulate(t, func(t *testing.T, w *world) {
					if sink == "compacted" {
						kafkatest.SetTopicConfigs(t, w.addrs, "out", map[string]string{"cleanup.policy": "compact"})
					}
					tables := map[string]upsertingDatabase{"out": newUpsertingDatabase(), "new": newUpsertingDatabase()}
					sums := func(least int64, to string) release {
						return func(top *stream.Topology) {
							rows := balances(top, top.Stream(topic("in")).Filter(func(n int64) bool { return n >= least }))
							if sink == "upsert" {
								rows.Into(to, tables[to])
							} else {
								rows.To(topic(to))
							}
						}
					}
					w.start(sums(0, "out"))
					w.send("in", 0, "ann=1", "ann=10")
					w.settle()
					if sink == "events" {
						w.deploy(sums(10, "out").backfill("kept", 1))
						w.send("in", 1, "ann=20")
						w.hasRecords("out", "ann=1", "ann=11", "ann=30")
						return
					}
					w.refused(sums(10, "out").backfill("kept", 1), deploy.Options{}, "write the past to a new sink")
					w.deploy(sums(10, "new").backfill("kept", 1))
					if w.settle(); sink == "upsert" {
						require.Equal(t, map[string]string{"ann": "10"}, tables["new"].rows())
					} else {
						w.hasRows("new", "ann=10")
					}
				})
			})
		}
	}
}

// A guard passes the records of its input, so a compacted sink has none of its rows.
func TestBackfillOfAGuardLeavesACompactedSinkAlone(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		kafkatest.SetTopicConfigs(t, w.addrs, "out", map[string]string{"cleanup.policy": "compact"})
		var once release = func(top *stream.Topology) {
			top.Stream(topic("in")).Deduplicate("seen", func(n int64) int64 { return n }, time.Hour).To(topic("out"))
		}
		w.start(once)
		w.send("in", 0, "ann=1")
		w.settle()
		w.deploy(once.backfill("seen", 1))
		w.send("in", 1, "ann=1", "ann=2")
		w.hasRecords("out", "ann=1", "ann=2")
	})
}

func TestBackfillLeavesATopicOfAlertsAlone(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		alerts := func(least int64) release {
			return func(top *stream.Topology) { balancesFrom(top, least).Filter(isPositive).To(topic("out")) }
		}
		w.send("in", 0, "ann=1", "ann=10")
		w.start(alerts(0))
		w.hasRecords("out", "ann=11")
		w.deploy(alerts(10).backfill("balances", 1))
		w.send("in", 1, "ann=20")
		w.hasRecords("out", "ann=11", "ann=30")
	})
}

func TestBackfillIsRefusedIfADatabaseHasTheRows(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		old, next := viewTable{streamtest.NewDatabase[string, int64]()}, viewTable{streamtest.NewDatabase[string, int64]()}
		sums := func(least int64, name string, db viewTable) release {
			return func(top *stream.Topology) { balancesFrom(top, least).Into(name, db.Database) }
		}
		w.start(sums(0, "sums", old))
		w.send("in", 0, "ann=1", "ann=10")
		w.settle()
		w.refused(sums(10, "sums", old).backfill("balances", 1), deploy.Options{}, "write the past to a new sink")
		w.deploy(sums(10, "totals", next).backfill("balances", 1))
		w.settle()
		require.Equal(t, map[string]int64{"ann": 10}, next.rows())
	})
}

func TestRenamedDatabaseSinkKeepsTheRecordsThatItHasYetToWrite(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		db := streamtest.NewDatabase[string, int64]()
		payments := func(name string) release {
			return func(top *stream.Topology) { top.Stream(topic("in")).Into(name, db) }
		}
		w.start(payments("payments"))
		w.send("in", 0, "ann=1")
		w.settle()
		w.startFails(payments("payouts"), "may have records that the database lacks")
		w.start(payments("payouts").and(func(top *stream.Topology) { top.Renamed("payments", "payouts") }))
		w.send("in", 1, "bob=2")
		w.settle()
		require.Len(t, db.Records(), 2)
	})
}
