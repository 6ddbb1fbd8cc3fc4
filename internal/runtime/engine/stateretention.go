package engine

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/internal/store"
)

// deleteExpired periodically deletes the state of tasks that have been assigned elsewhere for longer than
// StateRetention. A task that returns earlier reuses its local state.
func (l *localState) deleteExpired(ctx context.Context, workers *workerSet) error {
	every := min(max(l.cfg.StateRetention/10, 100*time.Millisecond), time.Minute)
	t := time.NewTicker(every)
	defer t.Stop()
	a := retentionTracker{after: int(l.cfg.StateRetention / every), ticks: map[storePartition]int{}}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
		ranges, err := l.db.Ranges()
		if err != nil {
			return err
		}
		assigned, known := workers.assignedPartitions(l.cfg.Plan)
		if !known {
			continue
		}
		for _, r := range a.tick(ranges, assigned) {
			if err := l.db.Discard(r); err != nil && !errors.Is(err, store.ErrLeased) {
				return err
			}
			l.cfg.Log.Info("deleted the local state of a reassigned task", "store", r.Store, "partition", r.Partition)
		}
	}
}

type storePartition struct {
	store     string
	partition int32
}

// retentionTracker measures how long local store partitions have been unassigned. It counts ticks instead of wall-clock
// time, so that state does not expire while the assignment is unknown or the process is paused.
type retentionTracker struct {
	after int // ticks until unassigned state expires
	ticks map[storePartition]int
}

// tick advances the tracker and returns the expired partitions.
func (a *retentionTracker) tick(ranges []store.Range, assigned map[storePartition]bool) (due []store.Range) {
	for _, r := range ranges {
		p := storePartition{r.Store, r.Partition}
		if a.ticks[p]++; r.Leased || assigned[p] {
			delete(a.ticks, p)
		} else if a.ticks[p] > a.after {
			delete(a.ticks, p)
			due = append(due, r)
		}
	}
	return due
}

// warmTasks lists the tasks that have local state, so that the assignor prefers this instance for them.
func (l *localState) warmTasks(layout *topics.Layout, catalog *client.Catalog) []assignor.WarmTask {
	ranges, err := l.db.Ranges()
	if err != nil {
		return nil // only makes the assignment less sticky
	}
	at := map[storePartition]store.Position{}
	for _, r := range ranges {
		at[storePartition{r.Store, r.Partition}] = r.Position
	}
	var list []assignor.WarmTask
	for i, s := range l.cfg.Plan.Subs {
		for p := range layout.Tasks[i] {
			sum, some := int64(0), false
			for _, n := range s.Stores {
				if pos, ok := at[storePartition{n.Name, p}]; ok && pos.Log == catalog.ID(l.cfg.Plan.ChangelogTopic(n)) {
					sum, some = sum+pos.Offset, true
				}
			}
			if some { // a deployment may have added or rewritten the other stores
				list = append(list, assignor.WarmTask{Task: assignor.Task{Sub: s.ID, Partition: p}, Position: sum})
			}
		}
	}
	return list
}
