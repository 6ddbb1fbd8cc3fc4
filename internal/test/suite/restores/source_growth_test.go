package restores

import (
	"bytes"
	"encoding/json"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/storage/releasecheck"
)

// repartitionedWorld has processed two hours with 3 tasks, and all its state follows a repartition topic without a configured count.
func repartitionedWorld(t *testing.T) *world {
	t.Parallel()
	w := newWorld(t, embedded(t))
	w.release.Repartitioned = true
	w.pay(0, 2)
	w.catchUp(w.release)
	w.accept()
	return w
}

// plan compares the release with a savepoint, or with Kafka if from is empty.
func (w *world) plan(from string) (report changeplan.Report) {
	var out bytes.Buffer
	err := changeplan.Run(w.t.Context(), w.job(&out), changeplan.Options{From: from, JSON: true})
	require.NoError(w.t, json.Unmarshal(out.Bytes(), &report), err)
	return report
}

func (w *world) requirePlanned(report changeplan.Report, tasks int) {
	w.t.Helper()
	require.NotEmpty(w.t, report.Changes)
	for _, c := range report.Changes {
		require.EqualValues(w.t, tasks, c.ToPartitions, "planned partitions of %s", c.Name)
	}
}

// restoreWithTasks requires that plan announces a partition count for all internal topics, and that the restore creates them so.
func (w *world) restoreWithTasks(o options, tasks int) {
	w.t.Helper()
	w.requirePlanned(w.plan(o.Savepoint), tasks)
	w.restore(o)
	restored := w.plan("")
	require.Equal(w.t, releasecheck.Rolling, restored.Verdict)
	w.requirePlanned(restored, tasks)
}

func TestRestoreAddsTasksForPartitionsThatTheJobHasNotRead(t *testing.T) {
	w := repartitionedWorld(t)
	before := w.take()
	w.grow(6)
	w.pay(2, 3)
	after := w.take()
	w.requirePlanned(w.plan(""), 3)
	w.restoreWithTasks(options{Savepoint: before}, 6)
	w.restoreWithTasks(options{Savepoint: after}, 6)
	w.finish()
}

func TestSavepointAfterGrowthKeepsTaskCount(t *testing.T) {
	w := repartitionedWorld(t)
	w.grow(5)
	w.pay(2, 3)
	w.catchUp(w.release)
	w.accept()
	saved := w.take()
	w.runBadRelease()
	w.restoreWithTasks(options{Savepoint: saved, ReplayOutputs: true}, 3)
	w.finish()
}

func TestRollbackAcrossGrowthKeepsTaskCount(t *testing.T) {
	w := repartitionedWorld(t)
	o := options{Savepoint: w.take(), ReplayOutputs: true, Execute: true}
	w.grow(5)
	w.runBadRelease()
	interrupted := o
	interrupted.Hook = func(p restore.Point) error {
		if p == restore.AfterDelete {
			return errCrash
		}
		return nil
	}
	_, err := w.try(interrupted)
	require.ErrorIs(t, err, errCrash)
	w.restoreWithTasks(o, 3)
	w.finish()
}

// Partition 0 is ahead at the savepoint. Partition 3 must not inherit its watermark, because the job has counted older records there.
func TestRollbackAcrossGrowthMakesNoRecordLate(t *testing.T) {
	w := repartitionedWorld(t)
	w.pay(2, 6, func(account string) bool { return w.partitionOf(account) == 0 })
	w.catchUp(w.release)
	w.accept()
	saved := w.take()
	w.grow(6)
	w.pay(2, 3, func(account string) bool { return w.partitionOf(account) == 3 })
	w.catchUp(w.release)
	w.discard()
	w.restoreWithTasks(options{Savepoint: saved, ReplayOutputs: true}, 3)
	w.finish()
}

func TestPartitionsAddsTasksAfterGrowth(t *testing.T) {
	w := repartitionedWorld(t)
	w.grow(5)
	w.pay(2, 3)
	w.catchUp(w.release)
	saved := w.take()
	w.release.KeepTasks = 6
	w.requirePlanned(w.plan(""), 6)
	w.restoreWithTasks(options{Savepoint: saved}, 6)
	w.finish()
}

// The inventory does not record the task count of a pattern, so only the topic's metadata shows the growth.
func TestSavepointDuringGrowthHasOffsetsOfNewPartitions(t *testing.T) {
	t.Parallel()
	w := newWorld(t, embedded(t))
	w.release.Repartitioned, w.release.Pattern = true, true
	w.pay(0, 2)
	w.catchUp(w.release)
	grow := sync.OnceFunc(func() {
		w.grow(5)
		w.pay(2, 3)
		w.catchUp(w.release)
	})
	saved := w.takeWith(take.Options{Step: func(step int) error {
		if step == take.StepPause {
			grow()
		}
		return nil
	}})
	w.restoreWithTasks(options{Savepoint: saved}, 3)
	w.finish()
}

func TestPlanListsSourcesThatCannotGrow(t *testing.T) {
	t.Parallel()
	w := newWorld(t, embedded(t))
	report := w.plan("")
	require.Equal(t, []string{w.source()}, report.FixedSources)
	var text strings.Builder
	report.WriteText(&text)
	require.Contains(t, text.String(), "adding partitions to "+w.source()+" stops the job")

	w.release.Repartitioned = true
	require.Empty(t, w.plan("").FixedSources)
}
