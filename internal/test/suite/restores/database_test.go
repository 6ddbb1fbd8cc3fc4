package restores

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// bookings is an additive database, so a record that is applied twice shows in its totals.
type bookings struct {
	mu     sync.Mutex
	down   bool
	claims int64
	logs   map[stream.Log]stream.Claim
	totals map[string]int64

	largestBatch int
}

func (b *bookings) Check(context.Context) error { return nil }

func (b *bookings) Claim(_ context.Context, log stream.Log) (stream.Claim, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	claim, ok := b.logs[log]
	if !ok {
		claim = stream.Claim{Log: log, Position: -1}
	}
	b.claims++
	claim.Epoch = b.claims
	b.logs[log] = claim
	return claim, nil
}

func (b *bookings) Apply(_ context.Context, claim stream.Claim, records []stream.Record[string, int64], position int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.down:
		return errors.New("the database is down")
	case b.logs[claim.Log].Epoch != claim.Epoch:
		return stream.ErrFenced
	}
	for _, r := range records {
		b.totals[r.Key] += r.Value
	}
	b.largestBatch = max(b.largestBatch, len(records))
	claim.Position = position
	b.logs[claim.Log] = claim
	return nil
}

func newBookings() *bookings {
	return &bookings{logs: map[stream.Log]stream.Claim{}, totals: map[string]int64{}}
}

// withDatabase returns a world whose database has the first two hours, and a savepoint that holds a third in its log.
func withDatabase(t *testing.T, opts ...stream.IntoOption) (*world, *bookings, string) {
	w, db := newWorld(t, embedded(t)), newBookings()
	w.release.Database, w.release.DatabaseOptions = db, opts
	w.pay(0, 2)
	w.catchUp(w.release)
	kafkatest.Eventually(t, timeout, func() error { // a shutdown waits only briefly for the database
		if total(db.totals) == total(expected(w.payments).balances) {
			return nil
		}
		w.catchUp(w.release)
		return errors.New("the database is behind")
	})
	db.down = true
	before := len(w.payments)
	w.pay(2, 3)
	w.crashWithRecordsInFlight(len(w.payments) - before)
	db.down = false
	w.accept()
	return w, db, w.take()
}

func total(balances map[string]int64) (sum int64) {
	for _, n := range balances {
		sum += n
	}
	return sum
}

func TestDatabaseReceivesSavedRecordsOnce(t *testing.T) {
	t.Parallel()
	w, db, saved := withDatabase(t)
	claims := db.claims
	_, err := w.try(options{Savepoint: saved})
	require.NoError(t, err)
	require.Equal(t, claims, db.claims, "a dry run must not fence the database's writer")
	w.crashRestore(options{Savepoint: saved}, restore.AfterCreate)
	require.Equal(t, expected(w.payments).balances, db.totals)
	w.restore(options{Savepoint: saved})
	w.pay(3, 4)
	w.finish()
	require.Equal(t, expected(w.payments).balances, db.totals)
}

func TestRestoreKeepsTheBatchSizeOfADatabase(t *testing.T) {
	t.Parallel()
	w, db, saved := withDatabase(t, stream.Batches(3, time.Hour))
	w.restore(options{Savepoint: saved})
	require.Equal(t, expected(w.payments).balances, db.totals)
	require.Equal(t, 3, db.largestBatch)
}

func TestDatabasePastTheSavepointNeedsReplayInto(t *testing.T) {
	t.Parallel()
	w, db, saved := withDatabase(t)
	atCut, before := w.results.clone(), len(w.payments)
	w.pay(3, 4)
	w.finish()
	o := options{Savepoint: saved, ReplayOutputs: true, Again: true}
	w.refused(o, "--replay-into bookings")
	o.ReplayInto = []string{"bookings"}
	w.restore(o)
	w.results = atCut
	w.finish()
	require.Equal(t, expected(append(w.payments, w.payments[before:]...)).balances, db.totals, "only the last hour counts twice")
	o.ReplayInto = nil
	w.refused(o, "--replay-into bookings") // now it was written through a later log
}

// Seen from another cluster, only the database can tell that the original went on.
func TestDatabasePositionIsCheckedOnAnotherCluster(t *testing.T) {
	t.Parallel()
	w, _, saved := withDatabase(t)
	w.pay(3, 4)
	w.finish()
	w.moveTo(embedded(t))
	_, err := w.try(options{Savepoint: saved, Sources: restore.SourcesAtStart, Execute: true})
	require.ErrorContains(t, err, "--replay-into bookings")
	require.Nil(t, w.control().Restoring)
}

func TestDatabaseBehindTheSavedRecordsIsRefused(t *testing.T) {
	t.Parallel()
	w, _, _ := withDatabase(t)
	log := w.app + "-bookings-changelog"
	require.NoError(t, w.fake.DeleteRecords(log, 0, w.fake.PartitionInfo(log, 0).HighWatermark))
	saved := w.take()
	w.release.Database = newBookings()
	_, err := w.try(options{Savepoint: saved, Execute: true})
	require.ErrorContains(t, err, "the saved records start at")
	require.Nil(t, w.control().Restoring)
}

func TestForkNeverClaimsTheOriginalLog(t *testing.T) {
	t.Parallel()
	w, db, saved := withDatabase(t)
	w.app = "fork-of-" + w.app
	w.release.Output = w.app
	w.createSinks()
	claims := db.claims
	w.refused(options{Savepoint: saved}, "tables of its own")
	w.restore(options{Savepoint: saved, ReplayInto: []string{"bookings"}})
	require.Equal(t, claims, db.claims)
}
