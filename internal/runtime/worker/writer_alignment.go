package worker

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
)

// writerAlignment makes a worker step and fetch its writers of ordered topics with the lowest order time first. Readers must keep whatever
// one writer sends ahead of another, so at equal speeds most of a sparse partition would end up in their scratch files.
//
// A writer proceeds in runs of a fixed size. It begins the next run only when all writers with a backlog have reached the order time at
// which its last run began, so it is at most two runs ahead. Until then it is deferred. It counts as a waiting task, so queueLimits pauses
// its inputs, and the fetches go to the others. Strict turns would discard and repeat fetches even if all partitions are equally dense.
//
// Results do not depend on any of this, and it cannot stop a task:
//
//   - The slowest writer is never deferred, and neither is a task that reads a repartition topic.
//   - A writer that has read nothing for maxDeferral, perhaps because it is being restored or has no leader, holds back no other.
//   - A deferred writer still gets one step per maxDeferral, for its timers and calls.
//
// It belongs to the worker goroutine.
type writerAlignment struct {
	groups  map[int32]int32 // by sub-topology: a number that is equal for those that ordered topics connect
	writers map[task.ID]*alignedWriter
	slowest map[int32]int64 // by group: the lowest order time that holds back others
}

// A writerProgress is the part of a task that its alignment depends on.
type writerProgress interface {
	OrderTime() int64
	hasBacklog() bool
}

type alignedWriter struct {
	writerProgress
	runBegan   int64 // order time
	runRecords int64
	steppedAt  time.Time
	movingAt   time.Time // when it last read a record, had none to read, or was deferred
	isDeferred bool
}

const maxDeferral = 2 * maxTurn

func newWriterAlignment(plan *graph.Plan) writerAlignment {
	groups := map[int32]int32{}
	for _, sub := range plan.Subs {
		groups[sub.ID] = sub.ID
	}
	for _, n := range plan.Nodes {
		if n.Kind != graph.RepartitionSink || !n.Ordered {
			continue
		}
		from, to := groups[plan.SubOf(n).ID], groups[plan.SubOf(n.Twin).ID]
		for id, group := range groups {
			if group == from {
				groups[id] = to
			}
		}
	}
	return writerAlignment{groups: groups, writers: map[task.ID]*alignedWriter{}, slowest: map[int32]int64{}}
}

// isAligned reports whether a sub-topology writes an ordered topic, and reads only source topics.
func isAligned(sub *graph.Sub) bool {
	reads := slices.ContainsFunc(sub.Sources, func(n *graph.Node) bool { return n.Kind == graph.RepartitionSource })
	return sub.WritesOrdered() && !reads
}

func (a *writerAlignment) add(id task.ID, progress writerProgress, now time.Time) {
	a.writers[id] = &alignedWriter{writerProgress: progress, runBegan: progress.OrderTime(), steppedAt: now, movingAt: now}
}

func (a *writerAlignment) remove(id task.ID) { delete(a.writers, id) }

// stepped records that a task has had a step, in which it read some number of records.
func (a *writerAlignment) stepped(id task.ID, records int64, now time.Time) {
	w := a.writers[id]
	if w == nil {
		return
	}
	w.runRecords += records
	w.steppedAt = now
	if records > 0 {
		w.movingAt = now
	}
}

func (a *writerAlignment) isDeferred(id task.ID) bool {
	w := a.writers[id]
	return w != nil && w.isDeferred
}

// update decides which writers are deferred, if a run has the given number of records.
func (a *writerAlignment) update(run int64, now time.Time) {
	clear(a.slowest)
	for id, w := range a.writers {
		hasBacklog := w.hasBacklog()
		if !hasBacklog || w.isDeferred {
			w.movingAt = now
		}
		holdsOthers := hasBacklog && now.Sub(w.movingAt) < maxDeferral
		if slowest, ok := a.slowest[a.groups[id.Sub]]; holdsOthers && (!ok || w.OrderTime() < slowest) {
			a.slowest[a.groups[id.Sub]] = w.OrderTime()
		}
	}
	for id, w := range a.writers {
		slowest, ok := a.slowest[a.groups[id.Sub]]
		isAhead := ok && slowest < w.runBegan
		if w.runRecords >= run && !isAhead {
			w.runBegan, w.runRecords = w.OrderTime(), 0
		}
		w.isDeferred = w.runRecords >= run && now.Sub(w.steppedAt) < maxDeferral
	}
}

// release ends all deferrals.
func (a *writerAlignment) release() {
	for _, w := range a.writers {
		w.isDeferred = false
	}
}

// An openingWriter may turn out to be the slowest.
type openingWriter struct{}

func (openingWriter) OrderTime() int64 { return eventtime.None }
func (openingWriter) hasBacklog() bool { return true }

type taskProgress struct{ *task.Task }

func (t taskProgress) hasBacklog() bool {
	return slices.ContainsFunc(t.InputList(), func(in *task.Input) bool { return in.Queued() > 0 || in.Unfetched() > 0 })
}

// alignWriters updates the deferrals. A run is at least one fetch, because the client hands out a response one partition after the other.
// A pause for a savepoint must not wait for a deferred task.
func (w *Worker) alignWriters() {
	a := &w.tasks.alignment
	if w.pause != nil || len(a.writers) < 2 {
		a.release()
		return
	}
	queues := &w.fetcher.queues
	share := int64(queues.records(w.cfg.laneBytes() / int64(2*len(a.writers))))
	fetch := int64(w.cfg.Client.FetchMaxBytes) / max(queues.recordBytes, 1)
	a.update(max(share, fetch), time.Now())
}
