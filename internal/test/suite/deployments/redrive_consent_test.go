package deployments

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestConsentDoesNotOutliveAReset(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.failPayment(screening(20, bookBalances))
		w.start(screening(0, bookBalances))
		l := w.lastLetter()
		l.Force()
		kafkatest.Produce(t, w.addrs, l.Record("failed"))
		w.hasRows("out", "ann=21")
		w.resetApplication()
		w.start(screening(0, bookBalances))
		w.hasRows("out", "ann=21")
		w.redriveLast()
		w.hasRows("out", "ann=41")
	})
}

func TestConsentIsAcceptedFromAClockThatIsBehind(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.failPayment(screening(20, bookBalances))
		w.resetApplication()
		w.start(screening(0, bookBalances))
		_, _, err := w.inventoryLog().Update(t.Context(), func(has *inventory.Inventory) (*inventory.Inventory, error) {
			next := *has
			next.History = flow.NewHistory(has.History.Current(), morning.AddDate(10, 0, 0).UnixMilli())
			return &next, nil
		})
		require.NoError(t, err)
		w.start(screening(0, bookBalances))
		require.Contains(t, w.redriveLast(), "a reset")
		w.redriveLast()
		w.hasRows("out", "ann=41")
	})
}

func TestConsentIsNeededAfterAResetOfAJobWithoutState(t *testing.T) {
	forward := func(_ *stream.Topology, s paymentStream) { s.To(topic("out")) }
	simulate(t, func(t *testing.T, w *world) {
		w.failPayment(screening(20, forward))
		w.resetApplication()
		w.start(screening(0, forward))
		w.settle()
		w.start(screening(300, forward))
		require.Contains(t, w.redriveLast(), "a reset")
		w.send("in", 1, "ann=300")
		w.settle()
		w.start(screening(0, forward))
		require.Empty(t, w.redriveLast())
		w.hasRecords("out", "ann=1", "ann=1", "ann=20", "ann=300")
	})
}

func TestConsentIsNeededAfterAResetAndADeployment(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.deploy(screening(20, bookBalances))
		w.failPayment(screening(20, bookBalances))
		w.resetApplication()
		w.deploy(screening(0, bookBalances))
		require.Contains(t, w.redriveLast(), "a reset")
		w.hasRows("out", "ann=21")
	})
}

func TestConsentIsNeededForAnEditWhoseOriginalWasBackfilled(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.failPayment(screening(20, bookBalances))
		w.deploy(screening(0, bookBalances).backfill("balances", 1, stream.CorrectSinks()))
		w.redrive(map[string]string{"20": "300"})
		w.hasRows("out", "ann=21")
		require.Contains(t, w.lastLetter().Doubt(), "it was edited")
		w.redriveLast()
		w.hasRows("out", "ann=321")
	})
}

type rejectingDatabase struct {
	*streamtest.Database[string, int64]
	rejects atomic.Bool
}

func (db *rejectingDatabase) Apply(ctx context.Context, claim stream.Claim, rows []numberRecord, position int64) error {
	if db.rejects.Load() && len(rows) > 0 {
		return stream.Permanent(errors.New("no such account"))
	}
	return db.Database.Apply(ctx, claim, rows, position)
}

func TestConsentIsNeededForARowThatWasComputedAgain(t *testing.T) {
	for _, cause := range []string{"nothing", "reset", "replay"} {
		t.Run(cause, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				db := &rejectingDatabase{Database: streamtest.NewDatabase[string, int64]()}
				r := screening(0, func(_ *stream.Topology, s paymentStream) { s.Into("payments", db) })
				w.start(r)
				w.settle()
				id := w.deploy(r.and(func(top *stream.Topology) { top.Stream(topic("other")).To(topic("new")) }))
				db.rejects.Store(true)
				w.send("in", 0, "ann=20")
				w.settle()
				db.rejects.Store(false)
				switch cause {
				case "reset":
					w.resetApplication()
					w.start(r)
				case "replay":
					w.deployWith(r, deploy.Options{Rollback: id, ReplayOutputs: true, ReplayInto: []string{"payments"}})
				}
				doubt := w.redriveLast()
				require.Len(t, db.Records(), 1)
				if cause != "nothing" {
					require.Contains(t, doubt, "computed the row again")
					w.redriveLast()
					require.Len(t, db.Records(), 2)
				}
			})
		})
	}
}

// The payment 10 fails, and its producer resends it as 11. Both have the ID 1, which Deduplicate has forgotten by the redrive.
func TestConsentCoversOnlyTheStatedDoubt(t *testing.T) {
	for name, otherGroups := range map[string][]string{"another reader": {"billing"}, "no doubt": nil} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				pay := func(_ *stream.Topology, s paymentStream) { deduplicated(s).To(topic("out")) }
				w.start(screening(10, pay))
				w.send("in", 0, "ann=10", "ann=11")
				w.send("in", 60, "ann=20")
				w.settle()
				for _, group := range otherGroups {
					w.commitEnds(group, "in")
				}
				w.start(screening(0, pay))
				require.Contains(t, w.redriveAndExplain(true), "job: Deduplicate has forgotten")
				w.hasRecords("out", "ann=11", "ann=20")
				require.Empty(t, w.redriveAndExplain(true))
				w.hasRecords("out", "ann=11", "ann=20", "ann=10")
			})
		})
	}
}

func TestConsentToADuplicateDoesNotReplaceARow(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		db := newUpsertingDatabase()
		book := func(_ *stream.Topology, s paymentStream) {
			unique := deduplicated(s)
			unique.To(topic("out"))
			unique.Into("rows", db)
		}
		w.start(screening(10, book))
		w.send("in", 0, "ann=10")
		w.send("in", 60, "ann=20")
		w.settle()
		w.start(screening(0, book))
		require.Contains(t, w.redriveAndExplain(false), "Deduplicate has forgotten")
		require.Contains(t, w.redriveAndExplain(true), "may replace a later row in sink rows")
		require.Equal(t, map[string]string{"ann": "20"}, db.rows())
		require.Empty(t, w.redriveAndExplain(true))
		require.Equal(t, map[string]string{"ann": "10"}, db.rows())
		w.hasRecords("out", "ann=20", "ann=10")
	})
}

func deduplicated(s paymentStream) paymentStream {
	return s.Deduplicate("seen", func(cents int64) int64 { return cents / 10 }, 10*time.Minute)
}
