package deployments

import (
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/stream"
)

var errCrash = errors.New("injected crash")

// at returns options that call f at a point.
func at(point restore.Point, f func() error) deploy.Options {
	return deploy.Options{Hook: func(p restore.Point) error {
		if p != point {
			return nil
		}
		return f()
	}}
}

func crashAt(point restore.Point) deploy.Options { return at(point, func() error { return errCrash }) }

// counted adds a sink and a store to hourly.
var counted = hourly(0, "out", "new").and(func(top *stream.Topology) {
	top.Stream(topic("in")).GroupByKey().Count("payments").Updates().To(topic("other"))
}).backfill("new", 1).backfill("payments", 1)

// startHourly leaves the first release running, with one closed window and one open.
func (w *world) startHourly() {
	w.start(hourly(0, "out"))
	w.send("in", 0, "ann=1")
	w.send("in", 60, "ann=2")
	w.settle()
}

// finishCounted checks the results of counted, after the payment ann=4 in the third hour.
func (w *world) finishCounted() {
	w.t.Helper()
	w.start(counted)
	w.send("in", 180, "ann=8")
	for _, sink := range []string{"out", "new"} {
		w.hasRecords(sink, "0-60=1", "60-120=2", "120-180=4")
	}
	w.hasRows("other", "ann=4")
}

func TestCrashAtEachPoint(t *testing.T) {
	for i, point := range deploy.Points {
		t.Run(string(point), func(t *testing.T) {
			simulateBothForms(t, func(t *testing.T, w *world) {
				w.startHourly()
				_, err := w.try(counted, crashAt(point))
				require.ErrorIs(t, err, errCrash)
				w.send("in", 120, "ann=4")
				<-time.After(20 * time.Second) // the lease expires
				if i < slices.Index(deploy.Points, restore.AfterMark) {
					w.hasRecords("out", "0-60=1", "60-120=2")
				} else if w.hasRecords("out", "0-60=1"); point != restore.AfterCommit {
					require.ErrorContains(t, w.app.Ready(), "to be run again")
				}
				_, err = w.try(counted, deploy.Options{})
				require.NoError(t, err)
				w.finishCounted()
			})
		})
	}
}

//weir:race
func TestOneOfTwoProcessesDeploys(t *testing.T) {
	simulateBothForms(t, func(t *testing.T, w *world) {
		w.startHourly()
		var processes sync.WaitGroup
		var deployed atomic.Int32
		for range 2 {
			processes.Go(func() {
				// The wait is longer than a lease, which must be renewed.
				done, err := w.try(counted, at(deploy.AfterStop, func() error { <-time.After(time.Minute); return nil }))
				if assert.NoError(t, err) && done != nil {
					deployed.Add(1)
				}
			})
		}
		processes.Wait()
		require.EqualValues(t, 1, deployed.Load())
		w.send("in", 120, "ann=4")
		w.finishCounted()
	})
}

// A process that was paused beyond its lease has a handover from before the deployed release resumed.
func TestRevokedLeaseRewritesNothing(t *testing.T) {
	simulateBothForms(t, func(t *testing.T, w *world) {
		w.startHourly()
		_, err := w.try(counted, at(restore.AfterBackup, func() error {
			w.stop()
			tail, err := w.inventoryLog().Tail()
			require.NoError(t, err)
			defer tail.Close()
			return tail.SetControl(t.Context(), func(c *inventory.Control) error { c.Revoke(); return nil })
		}))
		require.ErrorContains(t, err, "lease")
		require.Zero(t, w.inventory().Generation)
		w.start(hourly(0, "out"))
		w.send("in", 120, "ann=4")
		w.settle()

		handovers, _ := filepath.Glob(filepath.Join(w.dest, "handover-*"))
		require.Len(t, handovers, 1)
		w.stop()
		err = restore.Run(t.Context(), w.job(counted), restore.Options{Savepoint: handovers[0], Execute: true})
		require.ErrorContains(t, err, "has changed since then; deploy again")
		w.deploy(counted)
		w.finishCounted()
	})
}

func TestInterruptedRewriteIsRolledBack(t *testing.T) {
	simulateBothForms(t, func(t *testing.T, w *world) {
		w.startHourly()
		_, err := w.try(counted, crashAt(restore.AfterDelete))
		require.ErrorIs(t, err, errCrash)
		id := w.inventory().Deploying.ID
		w.refusedOrIdle(hourly(0, "out"), deploy.Options{}, "--rollback "+id+" --replay-outputs")
		w.stop()
		w.deployWith(hourly(0, "out"), deploy.Options{Rollback: id, ReplayOutputs: true})
		w.send("in", 120, "ann=4")
		w.hasRecords("out", "0-60=1", "60-120=2")
	})
}
