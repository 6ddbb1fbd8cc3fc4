package deployments

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/stream"
)

// scaled is paymentsFrom(0) with a Map before its sink, which fails for a balance of 13.
func scaled(factor int64) release {
	return func(top *stream.Topology) {
		top.Stream(topic("in")).GroupByKey().Reduce("balances", add).Updates().Map(func(n int64) int64 {
			if n == 13 && factor == 1 {
				panic("unlucky")
			}
			return n * factor
		}).To(topic("out"))
	}
}

func TestRollbackToTheSavepointUndoesACorrection(t *testing.T) {
	simulateBothForms(t, func(t *testing.T, w *world) {
		rows := w.startPayments()
		id := w.deploy(onlyLarge)
		w.send("in", 1, "cy=1", "dan=40")
		w.hasRows("out", "ann=10", "cy=30", "dan=40")
		w.deployWith(paymentsFrom(0), deploy.Options{Rollback: id, ReplayOutputs: true})
		w.hasRows("out", rows[0], rows[1], "cy=31", "dan=40")
		require.Equal(t, id, w.inventory().Deployed.Undoes)
	})
}

func TestRollbackOnThePresentStateUndoesACorrection(t *testing.T) {
	for _, name := range []string{"balances", "out"} {
		t.Run(name, func(t *testing.T) {
			simulateBothForms(t, func(t *testing.T, w *world) {
				w.start(scaled(1))
				w.send("in", 0, "ann=90")
				w.hasRows("out", "ann=90")
				id := w.deploy(scaled(10).backfill(name, 1))
				w.send("in", 1, "bob=2")
				w.hasRows("out", "ann=900", "bob=20")
				w.deployWith(scaled(1), deploy.Options{Rollback: id})
				w.hasRows("out", "ann=90", "bob=2")
			})
		})
	}
}

// A rollback reaches each point twice: in its restore, and when it corrects the sink.
func TestInterruptedRollbackStillUndoesTheCorrection(t *testing.T) {
	for _, point := range []restore.Point{restore.AfterRows, restore.AfterCommit} {
		for variant := range 4 {
			replay, passes := variant%2 == 0, variant/2
			t.Run(fmt.Sprint(point, " replay=", replay, " passes=", passes), func(t *testing.T) {
				simulate(t, func(t *testing.T, w *world) {
					w.start(scaled(1))
					w.send("in", 0, "ann=90")
					w.hasRows("out", "ann=90")
					id := w.deploy(scaled(10).backfill("balances", 1))
					w.stopAndLeave()
					crash := at(point, func() error {
						if passes--; passes < 0 {
							return errCrash
						}
						return nil
					})
					crash.Rollback, crash.ReplayOutputs = id, replay
					_, err := w.try(scaled(1), crash)
					require.ErrorIs(t, err, errCrash)
					_, err = w.try(scaled(1), deploy.Options{Rollback: id, ReplayOutputs: replay})
					require.NoError(t, err)
					w.start(scaled(1))
					w.send("in", 1, "bob=2")
					w.hasRows("out", "ann=90", "bob=2")
				})
			})
		}
	}
}

func TestRollbackUndoesAnInterruptedCorrection(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		rows := w.startPayments()
		_, err := w.try(onlyLarge, crashAt(restore.BeforeCommit))
		require.ErrorIs(t, err, errCrash)
		w.hasRows("out", "ann=10", "cy=30")
		w.stop()
		w.deployWith(paymentsFrom(0), deploy.Options{Rollback: w.inventory().Deploying.ID, ReplayOutputs: true})
		w.hasRows("out", rows...)
	})
}

func TestSinkThatARollbackCannotCorrectIsLeftOnRequest(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(scaled(1))
		w.send("in", 0, "ann=12")
		w.hasRows("out", "ann=12")
		rollback := deploy.Options{Rollback: w.deploy(scaled(10).backfill("out", 1))}
		w.send("in", 1, "ann=1")
		w.hasRows("out", "ann=130")
		w.stopAndLeave()
		_, err := w.try(scaled(1), rollback)
		require.ErrorContains(t, err, "roll back again with its name in the setting drop-state")
		w.dropState = []string{"out"}
		w.deployWith(scaled(1), rollback)
		w.dropState = nil
		w.start(scaled(1))
		w.send("in", 2, "bob=2")
		w.hasRows("out", "ann=130", "bob=2")
	})
}

// The savepoint has a record in flight, which no release can drain before the sink is corrected.
func TestRestoreFromBeforeACorrectionNeedsADeployment(t *testing.T) {
	from := func(least int64) release {
		return func(top *stream.Topology) {
			top.Stream(topic("in")).Filter(func(n int64) bool { return n >= least }).Repartition("again").TryMap(rejecting(least+13)).
				GroupByKey().Reduce("balances", add).Updates().To(topic("out"))
		}
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(from(0))
		w.send("in", 0, "ann=1", "ann=10", "bob=2")
		w.hasRows("out", "ann=11", "bob=2")
		w.send("in", 1, "cy=13")
		require.ErrorContains(t, w.run.Wait(), "rejected")
		w.run = nil
		saved := w.save(from(0))
		w.start(from(1))
		w.deploy(from(10).backfill("balances", 1))
		w.hasRows("out", "ann=10", "cy=13")

		w.restore(from(1), saved, restore.Options{ReplayOutputs: true})
		w.startFails(from(1), "sink out keeps the rows of a backfill that a restore or a rollback has undone")
		w.deploy(from(1))
		w.hasRows("out", "ann=11", "bob=2", "cy=13")
	})
}

func TestRestoreFromBeforeABackfillOfAnotherSinkStarts(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		rows := w.startPayments()
		saved := w.save(paymentsFrom(0))
		w.deploy(paymentsFrom(0).and(paymentCounts))
		w.restore(paymentsFrom(0), saved, restore.Options{})
		w.start(paymentsFrom(0))
		w.send("in", 1, "dan=4")
		w.hasRecords("out", append(rows, "dan=4")...)
	})
}

// A rollback computes a sink from its table, without calls or lookups. So a backfill corrects only a sink whose table follows those.
func TestRollbackUndoesTheCorrectionOfASinkDownstreamOfACallOrLookup(t *testing.T) {
	for name, test := range map[string]struct {
		multiply func(top *stream.Topology, s numbers, factor int64) numbers
		option   stream.BackfillOption
	}{
		"call": {func(_ *stream.Topology, s numbers, factor int64) numbers {
			return s.MapAsync(1, func(_ context.Context, n int64) (int64, error) { return n * factor, nil })
		}, stream.RepeatCalls()},
		"global table": {func(top *stream.Topology, s numbers, factor int64) numbers {
			return s.LeftJoinGlobal(top.GlobalTable(topic("other")), all, func(n int64, _ *int64) int64 { return n * factor })
		}, stream.CurrentRows("other")},
	} {
		times := func(factor int64) release {
			return func(top *stream.Topology) {
				products := test.multiply(top, top.Stream(topic("in")).GroupByKey().Reduce("balances", add).Updates(), factor)
				products.To(topic("new"))
				products.ToTable("products").Updates().To(topic("out"))
			}
		}
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(times(1))
				w.send("in", 0, "ann=9")
				w.hasRows("out", "ann=9")
				w.refused(times(10).backfill("new", 1, test.option), deploy.Options{}, "the deployed release already writes sink new")
				id := w.deploy(times(10).backfill("balances", 1, test.option))
				w.hasRows("out", "ann=90")
				w.hasRecords("new", "ann=9")
				w.deployWith(times(1), deploy.Options{Rollback: id, ReplayOutputs: true})
				w.hasRows("out", "ann=9")
			})
		})
	}
}
