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

// clean reports whether nothing was done since the last commit.
func (w *Worker) clean() bool {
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

// commitDue reports whether the interval is to end now.
func (w *Worker) commitDue() bool {
	if w.client.Err() != nil {
		return true // it cannot be committed: the sooner it is dropped the better
	}
	if w.clean() {
		return w.controls.Due(w.running, time.Now().UnixMilli())
	}
	if w.began.IsZero() {
		w.began = time.Now()
	}
	if w.ending() || w.pace.long || w.pace.full() {
		return true
	}
	now := time.Now()
	return !now.Before(w.due()) || now.Sub(w.began) >= w.cfg.Client.TransactionTimeout/4 || w.hurry.Load() ||
		w.client.Buffered() > w.cfg.Client.BufferBytes/4 || w.crowded() || w.balancer.Owned().Seq != w.seq
}

// due is when the interval is to end. While records keep coming, commits begin a commit interval apart: what the last
// one took counts towards the next, but for no more than a quarter of it, so that slow commits leave time to work. Where
// they take longer than that interval, as with brokers far away, there is half as much work to each: less would let them
// eat up the throughput, and more would add to a delay that is long enough.
func (w *Worker) due() time.Time {
	due, most := w.cfg.CommitInterval, w.cfg.CommitInterval/4
	if w.began.Sub(w.ended) < most {
		due = max(due-min(w.took, most), w.took/2)
	}
	return w.began.Add(due)
}

// ending reports whether a task of a bounded run has come to its end since the
// last commit. Others wait to hear of it.
func (w *Worker) ending() bool {
	if w.cfg.Bounded == nil {
		return false
	}
	for _, h := range w.tasks {
		if h.ended() && !h.done && h.task.Changed() {
			return true
		}
	}
	return false
}

// crowded reports whether so many rows have changed since the last commit that
// they take much memory, or that flushing them will take long.
func (w *Worker) crowded() bool {
	const each = 256 // bytes, about
	rows := w.dirtyRows()
	return rows >= w.pace.rows || int64(rows)*each > w.cfg.CacheBytes/4
}

// commit ends the interval.
func (w *Worker) commit(ctx context.Context) error {
	for _, t := range w.running {
		for !t.MayCommit() {
			if _, err := t.Step(stepRecords); err != nil {
				return unsettled(by(t, err))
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
	log := w.newLedger(ctx, grants)
	w.awaits.Store(forGroup)
	if err := log.Mine(ctx); err != nil {
		return fatalIfGrown(&checkpoint.NotCommittedError{Err: err})
	}
	w.awaits.Store(forFunctions)
	w.emitting() // closings have their own pace
	began, rows, waited := time.Now(), w.dirtyRows(), w.waited()
	i := checkpoint.Interval{
		Number: w.interval + 1, Tasks: parts, Log: log, Hook: w.cfg.Hook,
		Controls: func() error {
			w.awaits.Store(forBrokers) // the tasks have been flushed
			return w.controls.Write(w.running, time.Now().UnixMilli(), w.client.Outputs())
		},
		Wall: func() int64 { return time.Now().UnixMilli() },
	}
	changed := slices.DeleteFunc(slices.Clone(w.running), func(t *task.Task) bool { return !t.Changed() })
	did, err := i.Commit(ctx)
	w.awaits.Store(forFunctions)
	if !log.flushed.IsZero() {
		took := log.flushed.Sub(began)
		w.late(took)
		took = min(took-(w.waited()-waited), w.emitting())
		w.pace.flushed(rows, took, w.cfg.CommitInterval)
		w.slow(rows, took, true)
	}
	if err != nil {
		return fatalIfGrown(err)
	}
	w.interval++
	w.fences = 0
	w.cfg.Metrics.Written(w.client.TakeCommitted())
	if did {
		w.cfg.Metrics.Committed(time.Since(began))
		w.marks = append(w.marks, commitMark{w.interval, time.Now()})
	}
	for _, t := range w.running {
		t.Begin(w.interval + 1)
		w.cfg.Metrics.Count(t)
	}
	for _, t := range changed {
		w.gotOver(t)
	}
	w.pace.ended(true)
	w.began = time.Time{}
	if !w.inTrouble() {
		w.pace.more()
	}
	w.client.Hold(w.pace.holds)
	return nil
}

func (w *Worker) newLedger(ctx context.Context, grants []assignor.Grant) *ledger {
	return &ledger{
		Fence: client.Fence{Client: w.client, Grants: grants}, timeout: w.cfg.Client.TransactionTimeout, sourcesUnchanged: w.checkGrowth(ctx),
	}
}

// commitOrReset ends the interval, or drops it and opens the tasks anew.
func (w *Worker) commitOrReset(ctx context.Context) error {
	began := time.Now()
	err := w.commit(w.lasting) // a stop does not interrupt a commit at once: it would be in doubt
	var failed *checkpoint.NotCommittedError
	switch {
	case err == nil:
		if err := w.upkeep(); err != nil {
			return w.notNow(ctx, err)
		}
		if err := w.reconcile(ctx); err != nil {
			return err
		}
		w.allow()
		w.ended = time.Now()
		w.took = w.ended.Sub(began)
		return nil
	case flow.Passes(err):
		return w.notNow(ctx, err)
	case errors.As(err, &failed):
		return w.reset(ctx, failed)
	default:
		return err
	}
}

// reset drops an interval that was not committed, or may not have been: it
// settles the doubt, and opens all tasks anew from what Kafka says. The store
// was never touched by what was not committed.
func (w *Worker) reset(ctx context.Context, because *checkpoint.NotCommittedError) error {
	if ctx.Err() != nil {
		return because // stopping: it is not to be committed again
	}
	level := slog.LevelWarn
	if errors.Is(because, client.ErrNotOwned) { // as when others join: nothing is wrong
		level = slog.LevelInfo
	}
	w.cfg.Log.Log(ctx, level, "the interval is dropped; going on from the last commit", "worker", w.cfg.Client.Instance, "error", because)
	w.cfg.Metrics.Aborts.Inc()
	if errors.Is(because, kerr.ProducerFenced) || errors.Is(because, kerr.FencedInstanceID) {
		w.fences++
	}
	if fatal := permanent(because); fatal != nil {
		if w.limitsChanged(ctx, because) {
			return &errRebuild{because}
		}
		return fatal
	}
	if errors.Is(because, kerr.UnknownMemberID) { // thrown out while it was away: tasks opened as that member would only be fenced again
		return &errRebuild{because}
	}
	if err := w.anew(ctx); err != nil {
		return errors.Join(because, err)
	}
	return nil
}

// anew drops the interval, and opens all tasks again from the last commit.
func (w *Worker) anew(ctx context.Context) error {
	w.dropAll()
	actx, cancel := context.WithTimeout(w.lasting, w.cfg.Client.TransactionTimeout)
	defer cancel()
	if err := w.client.Abort(actx); err != nil {
		return &errRebuild{err}
	}
	w.resetInterval()
	w.controls = w.newControls()
	w.seq = 0
	if err := w.reconcile(ctx); err != nil {
		return err
	}
	w.allow()
	return nil
}

// limitsChanged reports whether a write was refused because a topic takes less
// than it did when the tasks were opened. Opened anew, they apply the policy of
// the sink to what it does not take, and all else is written in smaller batches.
func (w *Worker) limitsChanged(ctx context.Context, because error) bool {
	if !errors.Is(because, kerr.MessageTooLarge) && !errors.Is(because, kerr.RecordListTooLarge) &&
		!errors.Is(because, kerr.InvalidTimestamp) && !errors.Is(because, kerr.InvalidRecord) {
		return false
	}
	changed, err := w.client.LimitsChanged(ctx)
	if err != nil {
		w.cfg.Log.Warn("a topic has refused a record, and what it takes cannot be asked", "error", err)
	}
	return changed
}

func (w *Worker) resetInterval() {
	w.pace.ended(false)
	w.began = time.Time{}
	w.marks = nil
	w.client.Hold(w.pace.holds)
}
