package standby

import (
	"cmp"
	"context"
	"maps"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/scheduler"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// Closed windows, sessions and join rows get no tombstones, so a replica deletes them itself. It deletes only rows that the task would
// delete if it opened here: those up to the frontier that the active task has committed with its offsets. A frontier never moves back, so
// every later takeover has closed them too. It excludes the grace period, so it means the same rows in a release with another one.
//
// Rows with a TTL and timers are deleted only by their tombstones, so it does not matter which TTL the active task has.

// cleanUpInterval is how often replicas delete closed rows. A row usually goes in the first or second round after its closing.
const cleanUpInterval = 5 * time.Second

// An activeCommit is a commit of an active task.
type activeCommit struct {
	offsets []checkpoint.Offset
	// ends has the last stable offsets of the changelogs, listed after the commit. Until a replica has reached them, a session may look
	// closed although it was extended, and queries would miss it.
	ends kadm.ListedOffsets
}

func (k *Manager) cleanUpLoop(ctx context.Context) error {
	for sleep.For(ctx, cleanUpInterval) == nil {
		k.cleanUpAll(ctx)
	}
	return nil
}

// cleanUpAll deletes closed rows and stale deadlines from the replicas that follow their changelogs.
func (k *Manager) cleanUpAll(ctx context.Context) {
	k.mu.Lock()
	replicas := maps.Clone(k.replicas)
	maps.DeleteFunc(replicas, func(_ assignor.Task, c *replica) bool { return !c.following })
	k.mu.Unlock()
	commits, err := k.fetchCommits(ctx, replicas)
	if err != nil {
		k.cfg.Log.Debug("cannot read the commits of the active tasks of standby replicas; retrying", "error", err)
	}
	for t, c := range replicas {
		k.cleanUp(ctx, t, c, commits[t])
	}
}

// fetchCommits returns the latest commit of each task that has a store with closing rows.
func (k *Manager) fetchCommits(ctx context.Context, replicas map[assignor.Task]*replica) (map[assignor.Task]*activeCommit, error) {
	var tasks []assignor.Task
	for t := range replicas {
		if slices.ContainsFunc(k.cfg.Plan.Subs[t.Sub].Stores, (*graph.Node).ClosesRows) {
			tasks = append(tasks, t)
		}
	}
	topics := k.topics()
	if len(tasks) == 0 || len(topics) == 0 {
		return nil, nil
	}
	offsets, err := k.cfg.Committed(ctx, tasks)
	if err != nil {
		return nil, err
	}
	ends, err := k.cfg.Admin.ListCommittedOffsets(ctx, topics...)
	if err != nil {
		return nil, err
	}
	commits := map[assignor.Task]*activeCommit{}
	for _, t := range tasks {
		commits[t] = &activeCommit{offsets[t], ends}
	}
	return commits, nil
}

// reachedCommit returns the latest known commit whose changes a replica has, or nil. It keeps one that the replica has yet to reach,
// because under load it never has the latest. The caller must hold k.mu.
func (k *Manager) reachedCommit(c *replica, latest *activeCommit) (reached *activeCommit) {
	if latest == nil {
		return nil
	}
	for _, commit := range []*activeCommit{cmp.Or(c.commit, latest), latest} {
		for _, s := range c.stores {
			end, ok := commit.ends.Lookup(s.Topic, s.Part.Number())
			if !ok || end.Err != nil {
				return reached
			}
			if !k.follower.HasReached(s.TopicPartition(), end.Offset) {
				c.commit = commit
				return reached
			}
		}
		reached, c.commit = commit, nil
	}
	return reached
}

// cleanUp cleans up one replica. It releases k.mu between batches, so that it delays neither replication nor a takeover.
func (k *Manager) cleanUp(ctx context.Context, t assignor.Task, c *replica, latest *activeCommit) {
	k.mu.Lock()
	defer k.mu.Unlock()
	proceed := func() bool {
		k.mu.Unlock()
		runtime.Gosched()
		k.mu.Lock()
		return k.replicas[t] == c && ctx.Err() == nil
	}
	sub, commit := k.cfg.Plan.Subs[t.Sub], k.reachedCommit(c, latest)
	for i, s := range c.stores {
		var err error
		switch n := sub.Stores[i]; {
		case !proceed():
			return
		case !n.ClosesRows():
			err = s.Part.DropStaleDeadlines(proceed)
		case commit != nil:
			err = dropClosed(s.Part, n, scheduler.ClosedInAnyRelease(commit.offsets, sub, n), proceed)
		}
		if err != nil {
			k.fail(s.TopicPartition(), err)
			return
		}
	}
}

// dropClosed deletes the rows of a store that close at a watermark or before.
func dropClosed(part *store.Partition, n *graph.Node, closed int64, proceed func() bool) error {
	switch {
	case closed == eventtime.None:
		return nil
	case n.Rows.Keys == graph.JoinKeys:
		return part.DropClosedJoinRows(n.Rows.Wait, closed)
	}
	return part.DropClosedWindows(func(ms int64) bool { return closesAt(n, ms) <= closed }, proceed)
}

// closesAt returns the watermark at which the last window closes that needs a row. ms is as in Partition.DropClosedWindows.
func closesAt(n *graph.Node, ms int64) int64 {
	switch rows := &n.Rows; {
	case rows.Keys == graph.SessionKeys:
		return rows.Session.ClosesAt(ms)
	case rows.Keys == graph.SlidingKeys:
		_, after := rows.Slide.Ends(ms)
		return rows.Slide.ClosesAt(after)
	case strings.HasSuffix(n.Store.Window, store.BySlices):
		return rows.Fixed.ClosesAt(rows.Fixed.Last(ms))
	default:
		return rows.Fixed.ClosesAt(ms)
	}
}
