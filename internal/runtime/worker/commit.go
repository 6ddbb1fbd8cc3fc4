package worker

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
)

// isClean reports whether there is no uncommitted work.
func (w *Worker) isClean() bool {
	if !w.began.IsZero() || w.client.Sent() > 0 {
		return false
	}
	for _, t := range w.running {
		if t.Changed() {
			return false
		}
	}
	return true
}

// commitDue reports whether the worker should commit now.
func (w *Worker) commitDue() bool {
	if w.client.Err() != nil {
		return true // the commit will fail, so abort as early as possible
	}
	if w.isClean() {
		return w.controls.Due(w.running, time.Now().UnixMilli())
	}
	if w.began.IsZero() {
		w.began = time.Now()
	}
	if w.anyFinishing() || w.pace.overran || w.pace.intervalFull() {
		return true
	}
	now := time.Now()
	return !now.Before(w.due()) || now.Sub(w.began) >= w.cfg.Client.TransactionTimeout/4 || w.rebalancePending.Load() ||
		w.client.Buffered() > w.cfg.Client.BufferBytes/4 || w.tooManyDirtyRows() || w.balancer.Owned().Seq != w.seq
}

// due returns the time of the next commit. Under continuous load, commits start one commit interval apart: the duration
// of the previous commit counts towards the interval, but for at most a quarter of it, so that slow commits leave time
// for processing. Processing also gets at least half the duration of the previous commit, which balances throughput and
// latency with distant brokers.
func (w *Worker) due() time.Time {
	due, maxCredit := w.cfg.CommitInterval, w.cfg.CommitInterval/4
	if w.began.Sub(w.ended) < maxCredit {
		due = max(due-min(w.took, maxCredit), w.took/2)
	}
	return w.began.Add(due)
}

// anyFinishing reports whether a task of a bounded run has finished since the last commit. Downstream tasks wait for
// that commit.
func (w *Worker) anyFinishing() bool {
	if w.cfg.Bounded == nil {
		return false
	}
	for _, h := range w.tasks {
		if h.finished() && !h.done && h.task.Changed() {
			return true
		}
	}
	return false
}

// tooManyDirtyRows reports whether the rows changed since the last commit use too much memory or would take too long to
// flush.
func (w *Worker) tooManyDirtyRows() bool {
	const bytesPerRow = 256 // estimate
	rows := w.dirtyRows()
	return rows >= w.pace.maxDirtyRows || int64(rows)*bytesPerRow > w.cfg.CacheBytes/4
}

// commit commits the work of all running tasks and starts the next interval. Exactly-once depends on the order of its
// steps.
func (w *Worker) commit(ctx context.Context) error {
	for _, t := range w.running {
		for !t.MayCommit() {
			if _, err := t.Step(stepRecords); err != nil {
				return abortIfTransient(wrapTaskError(t, err))
			}
		}
	}
	grants := make([]assignor.Grant, 0, len(w.running))
	parts := make([]checkpoint.Participant, 0, len(w.running))
	for _, t := range w.running {
		parts = append(parts, participant{t})
		grants = append(grants, w.tasks[t.ID].grant)
		if t.Firing() {
			if err := w.cfg.Hook.Reach(checkpoint.BetweenClosing); err != nil {
				return err
			}
		}
	}
	log := w.newLog(ctx, grants)
	w.awaits.Store(forGroup)
	if err := log.checkOwnership(ctx); err != nil {
		return fatalIfGrown(&checkpoint.NotCommittedError{Err: err})
	}
	w.awaits.Store(forFunctions)
	w.takeEmitTime() // resets the measurement; closing windows is paced separately
	began, rows, waited := time.Now(), w.dirtyRows(), w.asyncWaitTime()
	i := checkpoint.Interval{
		Number: w.interval + 1, Tasks: parts, Log: log, Hook: w.cfg.Hook,
		Controls: func() error {
			w.awaits.Store(forBrokers) // the tasks have been flushed
			return w.controls.Write(w.running, time.Now().UnixMilli(), w.client.Outputs())
		},
		Wall: func() int64 { return time.Now().UnixMilli() },
	}
	changed := slices.DeleteFunc(slices.Clone(w.running), func(t *task.Task) bool { return !t.Changed() })
	committed, err := i.Commit(ctx)
	w.awaits.Store(forFunctions)
	if !log.flushed.IsZero() {
		took := log.flushed.Sub(began)
		w.checkOverrun(took)
		took = min(took-(w.asyncWaitTime()-waited), w.takeEmitTime())
		w.pace.observeFlush(rows, took, w.cfg.CommitInterval)
		w.detectSlow(rows, took, true)
	}
	if err != nil {
		return fatalIfGrown(err)
	}
	w.interval++
	w.fences = 0
	w.cfg.Metrics.Written(w.client.TakeCommitted())
	if committed {
		w.cfg.Metrics.Committed(time.Since(began))
		w.marks = append(w.marks, commitMark{w.interval, time.Now()})
	}
	for _, t := range w.running {
		t.Begin(w.interval + 1)
		w.cfg.Metrics.Count(t)
	}
	for _, t := range changed {
		w.clearFailure(t)
	}
	w.pace.endInterval(true)
	w.began = time.Time{}
	if !w.anyRetrying() {
		w.pace.growInterval()
	}
	w.client.Hold(w.pace.bufferOutput)
	return nil
}

func (w *Worker) newLog(ctx context.Context, grants []assignor.Grant) *commitLog {
	return &commitLog{
		Fence: client.Fence{Client: w.client, Grants: grants}, timeout: w.cfg.Client.TransactionTimeout, sourcesUnchanged: w.checkGrowth(ctx),
	}
}

// commitOrAbort commits, then runs post-commit work and allows a rebalance. After a recoverable failure it aborts the
// transaction and reopens the tasks.
func (w *Worker) commitOrAbort(ctx context.Context) error {
	began := time.Now()
	err := w.commit(w.lasting) // not ctx: interrupting a commit would leave its outcome unknown
	var failed *checkpoint.NotCommittedError
	switch {
	case err == nil:
		if err := w.postCommit(); err != nil {
			return w.handleTransient(ctx, err)
		}
		if err := w.reconcile(ctx); err != nil {
			return err
		}
		w.allowRebalance()
		w.ended = time.Now()
		w.took = w.ended.Sub(began)
		return nil
	case flow.Passes(err):
		return w.handleTransient(ctx, err)
	case errors.As(err, &failed):
		return w.recoverFromFailedCommit(ctx, failed)
	default:
		return err
	}
}

// recoverFromFailedCommit handles a commit that failed or whose outcome is unknown. It resolves the transaction and
// reopens all tasks from the committed offsets. Pebble needs no rollback, because it never receives uncommitted rows.
func (w *Worker) recoverFromFailedCommit(ctx context.Context, cause *checkpoint.NotCommittedError) error {
	if ctx.Err() != nil {
		return cause // shutting down, so do not retry
	}
	level := slog.LevelWarn
	if errors.Is(cause, client.ErrNotOwned) { // expected during a rebalance
		level = slog.LevelInfo
	}
	w.cfg.Log.Log(ctx, level, "commit failed; reprocessing from the last committed offsets", "worker", w.cfg.Client.Instance, "error", cause)
	w.cfg.Metrics.Aborts.Inc()
	if errors.Is(cause, kerr.ProducerFenced) || errors.Is(cause, kerr.FencedInstanceID) {
		w.fences++
	}
	if fatal := permanent(cause); fatal != nil {
		if w.limitsChanged(ctx, cause) {
			return &rebuildError{cause}
		}
		return fatal
	}
	if errors.Is(cause, kerr.UnknownMemberID) { // evicted from the group: reopened tasks would be fenced again
		return &rebuildError{cause}
	}
	if err := w.abortAndReopen(ctx); err != nil {
		return errors.Join(cause, err)
	}
	return nil
}

// abortAndReopen aborts the transaction and reopens all tasks from the last commit.
func (w *Worker) abortAndReopen(ctx context.Context) error {
	w.dropAll()
	actx, cancel := context.WithTimeout(w.lasting, w.cfg.Client.TransactionTimeout)
	defer cancel()
	if err := w.client.Abort(actx); err != nil {
		return &rebuildError{err}
	}
	w.resetInterval()
	w.controls = w.newControls()
	w.seq = 0
	if err := w.reconcile(ctx); err != nil {
		return err
	}
	w.allowRebalance()
	return nil
}

// limitsChanged reports whether a write was rejected because a topic's limits were tightened after the tasks opened.
// With a new client, batches fit the new limits, and sinks apply their error policy to records that do not.
func (w *Worker) limitsChanged(ctx context.Context, cause error) bool {
	if !errors.Is(cause, kerr.MessageTooLarge) && !errors.Is(cause, kerr.RecordListTooLarge) &&
		!errors.Is(cause, kerr.InvalidTimestamp) && !errors.Is(cause, kerr.InvalidRecord) {
		return false
	}
	changed, err := w.client.LimitsChanged(ctx)
	if err != nil {
		w.cfg.Log.Warn("broker rejected a record, and the topic configuration could not be fetched", "error", err)
	}
	return changed
}

func (w *Worker) resetInterval() {
	w.pace.endInterval(false)
	w.began = time.Time{}
	w.marks = nil
	w.client.Hold(w.pace.bufferOutput)
}
