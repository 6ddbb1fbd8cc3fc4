package deployments

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// viewTable is a database that holds a table, as that of a SQL view does.
type viewTable struct {
	*streamtest.Database[string, int64]
}

func (viewTable) Traits() tablehooks.Traits {
	return tablehooks.Traits{HoldsTable: true, WholeCommits: true}
}

func (db viewTable) Replace(ctx context.Context, claim stream.Claim, r tablehooks.Replacement[numberRecord]) error {
	var records []numberRecord
	for key := range db.rows() {
		records = append(records, numberRecord{Key: key, Deleted: true})
	}
	if err := r.Batches(func(batch []numberRecord) error { records = append(records, batch...); return nil }); err != nil {
		return err
	}
	return db.Apply(ctx, claim, records, r.Position)
}

func (db viewTable) rows() map[string]int64 {
	rows := map[string]int64{}
	for _, r := range db.Records() {
		rows[r.Key] = r.Value
		if r.Deleted {
			delete(rows, r.Key)
		}
	}
	return rows
}

func (db viewTable) sumsFrom(least int64, store string) release {
	return func(top *stream.Topology) {
		top.Stream(topic("in")).Filter(func(n int64) bool { return n >= least }).GroupByKey().Reduce(store, add).Updates().Into("sums", db)
	}
}

func TestInterruptedReplacementOfATablePrecedesLaterUpdates(t *testing.T) {
	for _, point := range []restore.Point{deploy.AfterFollow, deploy.AfterHandover, restore.AfterDatabase, restore.AfterDelete} {
		t.Run(string(point), func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				db := viewTable{streamtest.NewDatabase[string, int64]()}
				w.send("in", 0, "ann=1", "ann=10", "bob=2", "cy=30")
				w.start(db.sumsFrom(0, "balances"))
				w.settle()
				next := db.sumsFrom(10, "balances").backfill("balances", 1)
				_, err := w.try(next, crashAt(point))
				require.ErrorIs(t, err, errCrash)
				w.send("in", 1, "ann=100", "dan=4")
				w.deploy(next)
				w.settle()
				require.Equal(t, map[string]int64{"ann": 110, "cy": 30}, db.rows())
			})
		})
	}
}

func TestNewStoreForAnExistingTableNeedsABackfill(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		db := viewTable{streamtest.NewDatabase[string, int64]()}
		w.send("in", 0, "ann=1")
		w.start(db.sumsFrom(0, "balances"))
		w.settle()
		next := db.sumsFrom(10, "large").and(func(top *stream.Topology) { top.Dropped("balances") })
		w.refused(next, deploy.Options{}, `top.Backfill("large", 1)`)
		w.deploy(next.backfill("large", 1))
		require.Empty(t, db.rows())
	})
}
