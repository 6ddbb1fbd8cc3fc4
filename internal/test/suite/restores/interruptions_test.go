package restores

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/kafka/txn"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// at returns a hook that calls f at one point.
func at(point restore.Point, f func() error) func(restore.Point) error {
	return func(p restore.Point) error {
		if p == point {
			return f()
		}
		return nil
	}
}

func (w *world) crashRestore(o options, point restore.Point) {
	w.t.Helper()
	o.Execute, o.Hook = true, at(point, func() error { return errCrash })
	_, err := w.try(o)
	require.ErrorIs(w.t, err, errCrash, point)
}

// requireCannotStart requires that an instance exits because of the mark.
func (w *world) requireCannotStart() {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), timeout)
	defer cancel()
	require.ErrorContains(w.t, w.build(w.release, nil).RunUntilEnd(ctx), "restore")
	w.evict()
}

// young returns a world with a savepoint after hour 3.
func young(t *testing.T, c cluster) (*world, string) {
	w := newWorld(t, c)
	w.pay(0, 3)
	w.catchUp(w.release)
	w.accept()
	w.deleteProcessedInput()
	return w, w.take()
}

func TestCrashedRestoreCanBeRepeated(t *testing.T) {
	t.Parallel()
	crashAt(t, embedded(t), restore.AfterMark, restore.DuringRows, restore.AfterCommit)
}

func TestInterruptionsKafka(t *testing.T) {
	c := cluster{addrs: kafkatest.Shared(t).Addrs()}
	for name, test := range map[string]func(*testing.T){
		"crash":     func(t *testing.T) { crashAt(t, c, restore.Points...) },
		"overtaken": func(t *testing.T) { overtakeAt(t, c, restore.Points[:len(restore.Points)-1]...) },
		"migration": func(t *testing.T) { crashMigrationAt(t, c, restore.AfterMark, restore.AfterDelete, restore.DuringRows) },
		"zombie":    func(t *testing.T) { abortZombie(t, c) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// Each round rewinds the finished application, whose state is then as wrong as that of a bad release.
func crashAt(t *testing.T, c cluster, points ...restore.Point) {
	w, saved := young(t, c)
	atCut := w.results.clone()
	w.runBadRelease()
	for _, point := range points {
		o := options{Savepoint: saved, ReplayOutputs: true, Again: true}
		w.crashRestore(o, point)
		marked := slices.Index(restore.Points, point) >= slices.Index(restore.Points, restore.AfterMark)
		if o.Again = !marked; point == restore.AfterCommit {
			w.refused(o, "that restore is complete")
		} else {
			require.Equal(t, marked, w.control().Restoring != nil, point)
			w.restore(o)
		}
		require.NotEmpty(t, w.control().Restored.Backup, point)
		w.results = atCut.clone()
		w.finish()
	}
}

func TestSafetySavepointUndoesInterruptedRestore(t *testing.T) {
	t.Parallel()
	w, saved := young(t, embedded(t))
	w.pay(3, 5)
	w.catchUp(w.release)
	w.deleteProcessedInput()
	w.crashRestore(options{Savepoint: saved, ReplayOutputs: true, AcceptGap: true}, restore.AfterRows)
	w.restore(options{Savepoint: w.control().Restoring.Backup})
	w.pay(5, 6)
	w.finish()
}

func TestForeignRowsKeepRestoreFromCommitting(t *testing.T) {
	t.Parallel()
	w, saved := young(t, embedded(t))
	_, err := w.try(options{Savepoint: saved, Execute: true, Hook: at(restore.AfterOffsets, func() error {
		for range 10 { // more than the repeated transaction markers that a restore tolerates
			kafkatest.Produce(t, w.addrs, &kgo.Record{Topic: w.app + "-balances-changelog", Key: []byte("account-0")})
		}
		return nil
	})})
	require.ErrorContains(t, err, "something else writes to the topic")
	require.NotNil(t, w.control().Restoring)
	w.restore(options{Savepoint: saved})
	w.pay(3, 4)
	w.finish()
}

func TestLaterRestoreWins(t *testing.T) {
	t.Parallel()
	overtakeAt(t, embedded(t), restore.BeforeDelete, restore.DuringRows)
}

// At each point, a second restore runs from start to end, and then the first one continues.
func overtakeAt(t *testing.T, c cluster, points ...restore.Point) {
	w, older := young(t, c)
	w.pay(3, 4)
	w.catchUp(w.release)
	w.accept()
	newer, atCut := w.take(), w.results.clone()
	w.pay(4, 5)
	for _, point := range points {
		overtake := at(point, func() error {
			w.restore(options{Savepoint: newer, ReplayOutputs: true, Again: true, NoBackup: true})
			return nil
		})
		_, err := w.try(options{Savepoint: older, ReplayOutputs: true, NoBackup: true, Execute: true, Hook: overtake})
		require.ErrorIs(t, err, restore.ErrSuperseded, point)
		w.results = atCut.clone()
		w.finish()
	}
}

func TestInstanceCannotStartDuringRestore(t *testing.T) {
	t.Parallel()
	w, saved := young(t, embedded(t))
	w.runBadRelease()
	points := []restore.Point{restore.AfterMark, restore.AfterDelete, restore.AfterCreate, restore.AfterOffsets}
	w.restore(options{Savepoint: saved, ReplayOutputs: true, Hook: func(p restore.Point) error {
		if slices.Contains(points, p) {
			w.requireCannotStart()
		}
		return nil
	}})
	w.finish()
}

func TestRestoreYieldsToInstanceThatJoinedBeforeTheMark(t *testing.T) {
	t.Parallel()
	w, saved := young(t, embedded(t))
	w.pay(3, 5)
	var stop func() error
	_, err := w.try(options{Savepoint: saved, Execute: true, Hook: at(restore.AfterBackup, func() error {
		var ended <-chan struct{}
		ended, stop = w.start(w.release)
		w.awaitNoLag(w.release, ended)
		return nil
	})})
	_ = stop() // the instance may have seen the mark
	w.evict()
	if err == nil { // the instance saw the mark and left before the restore looked at the group
		w.discard()
	} else {
		require.ErrorIs(t, err, inspect.ErrRunning)
	}
	require.Nil(t, w.control().Restoring)
	w.finish()
}

func TestRestoreAbortsTransactionOfKilledInstance(t *testing.T) {
	t.Parallel()
	abortZombie(t, embedded(t))
}

func abortZombie(t *testing.T, c cluster) {
	w, saved := young(t, c)
	w.runBadRelease()
	zombie := kafkatest.NewClient(t, w.addrs, kgo.TransactionalID(txn.ID(w.app, "killed-0")), kgo.TransactionTimeout(2*timeout))
	require.NoError(t, zombie.BeginTransaction())
	row := &kgo.Record{Topic: w.app + "-balances-changelog", Key: []byte("account-0"), Value: []byte("uncommitted")}
	require.NoError(t, zombie.ProduceSync(t.Context(), row).FirstErr())
	w.restore(options{Savepoint: saved, ReplayOutputs: true})
	require.Error(t, zombie.EndTransaction(t.Context(), kgo.TryCommit))
	w.finish()
}
