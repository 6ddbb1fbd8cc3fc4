package postgres

import (
	"context"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

const viewLog = "app-v-changelog"

// A watchedView is the sink of table v, with one claimed partition.
type watchedView struct {
	*viewSink
	t     *testing.T
	pool  *pgxpool.Pool
	claim stream.Claim
	next  int64
}

func newWatchedView(t *testing.T, holdsTable bool) *watchedView {
	table := tablehooks.Table{Schema: "public", Name: "v", Columns: []tablehooks.Column{{Name: "k", Type: "text"}}, HoldsTable: holdsTable}
	if holdsTable {
		table.Key = []string{"k"}
	}
	pool := pgtest.Shared(t).Pool(t)
	v := &watchedView{viewSink: newViewSink(New(pool), table), t: t, pool: pool}
	v.start(false)
	v.claim = v.claimOf("id", 0)
	return v
}

func (v *watchedView) start(continues bool) {
	v.t.Helper()
	answer := func(context.Context) (bool, error) { return continues, nil }
	require.NoError(v.t, v.Check(v.t.Context()))
	w := tablehooks.Writer{Log: viewLog, HoldsTable: v.view.HoldsTable, HasState: answer, HasLog: answer}
	require.NoError(v.t, v.CheckRows(v.t.Context(), w))
}

func (v *watchedView) claimOf(id string, partition int32) stream.Claim {
	claim, err := v.Claim(v.t.Context(), stream.Log{Topic: viewLog, ID: id, Partition: partition})
	require.NoError(v.t, err)
	return claim
}

func upserted(key any) viewRecord { return viewRecord{Value: tablehooks.Row{key}} }

func deleted(key any) viewRecord { return viewRecord{Value: tablehooks.Row{key}, Deleted: true} }

func (v *watchedView) apply(records ...viewRecord) {
	v.t.Helper()
	v.next++
	require.NoError(v.t, v.Apply(v.t.Context(), v.claim, records, v.next))
}

// applyUnobserved writes as a release without observations does.
func (v *watchedView) applyUnobserved(records ...viewRecord) {
	v.t.Helper()
	v.next++
	require.NoError(v.t, v.tableSink.Apply(v.t.Context(), v.claim, records, v.next))
}

func (v *watchedView) backfill(handover string, records ...viewRecord) {
	v.t.Helper()
	batches := func(visit func([]viewRecord) error) error { return visit(records) }
	r := tablehooks.Replacement[viewRecord]{Position: int64(len(records)), Batches: batches}
	require.NoError(v.t, v.Replace(v.t.Context(), v.claimOf(handover, 0), r))
}

func (v *watchedView) expect(want tablehooks.Loss) {
	v.t.Helper()
	loss, err := v.FindLoss(v.t.Context(), viewLog)
	require.NoError(v.t, err)
	require.Equal(v.t, want, loss)
}

func TestLossOfAViewsRowsLastsUntilABackfill(t *testing.T) {
	v := newWatchedView(t, true)
	v.apply(upserted("a"), upserted("b"))
	v.apply(deleted("b"))
	for i, c := range []struct {
		statement string
		next      []viewRecord
	}{
		{"DROP TABLE v", []viewRecord{upserted("b")}},
		{"TRUNCATE v", []viewRecord{deleted(nil), upserted("b")}}, // a NULL key is deleted by separate statements
		{"DELETE FROM v", nil},
	} {
		v.expect(tablehooks.NoLoss)
		execute(t, v.pool, c.statement)
		v.start(true)
		v.expect(tablehooks.LostRows)
		v.apply(c.next...)
		v.apply(upserted("c"))
		v.expect(tablehooks.LostRows)
		v.backfill(fmt.Sprint("handover", i), upserted("a"))
	}
	v.expect(tablehooks.NoLoss)
}

func TestTableThatAgreesWithItsViewHasNoLoss(t *testing.T) {
	v := newWatchedView(t, true)
	v.expect(tablehooks.NoLoss)
	v.apply(upserted("a"))
	execute(t, v.pool, "VACUUM FULL v", "CREATE TABLE dump AS TABLE v", "DROP TABLE v")
	v.start(true)
	execute(t, v.pool, "INSERT INTO v TABLE dump")
	v.apply(deleted("a"))
	v.expect(tablehooks.NoLoss)

	v.apply(upserted("a"))
	v.applyUnobserved(deleted("a"))
	v.expect(tablehooks.MayHaveLostRows)
	v.apply(upserted("a"))
	v.expect(tablehooks.NoLoss)

	execute(t, v.pool, "TRUNCATE v") // as after a reset
	v.start(false)
	v.expect(tablehooks.NoLoss)
}

func TestTableOfAnEarlierReleaseIsObservedWithoutAWrite(t *testing.T) {
	v := newWatchedView(t, true)
	execute(t, v.pool, "DELETE FROM weir_positions WHERE topic_id = ''")
	v.expect(tablehooks.NoLoss)
	v.applyUnobserved(upserted("a"))
	v.expect(tablehooks.NoLoss)
	execute(t, v.pool, "TRUNCATE v")
	v.expect(tablehooks.LostRows)
	execute(t, v.pool, "TRUNCATE weir_positions") // as in a recreated database
	v.expect(tablehooks.MayHaveLostRows)
}

func TestConcurrentPartitionsKeepTheObservationCurrent(t *testing.T) {
	v := newWatchedView(t, true)
	var g errgroup.Group
	for partition := range int32(3) {
		claim, key := v.claimOf("id", partition), fmt.Sprint(partition)
		g.Go(func() (err error) {
			for i := int64(0); i <= 20 && err == nil; i++ {
				err = v.Apply(t.Context(), claim, []viewRecord{{Value: tablehooks.Row{key}, Deleted: i%2 == 1}}, i)
			}
			return err
		})
	}
	require.NoError(t, g.Wait())
	execute(t, v.pool, "CREATE TABLE dump AS TABLE v", "TRUNCATE v")
	v.expect(tablehooks.LostRows)
	execute(t, v.pool, "INSERT INTO v TABLE dump")
	v.expect(tablehooks.NoLoss)
}

func TestEmptiedTableOfAnAppendOnlyViewIsOnlyASuspicion(t *testing.T) {
	v := newWatchedView(t, false)
	v.apply(upserted("a"))
	execute(t, v.pool, "TRUNCATE v")
	v.start(true)
	v.expect(tablehooks.MayHaveLostRows)
	v.apply(upserted("b"))
	v.expect(tablehooks.NoLoss)
}
