package scheduler

import (
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/store"
)

// Changelogs have no tombstones for closed windows, so only the offset metadata tells which restored rows were emitted.
// The task's watermark is not enough for that: what it closes depends on the grace periods of the store and of everything
// upstream, and those may differ from one run to the next. Each store therefore commits its own checkpoint.Frontier.

// A frontier is a checkpoint.Frontier converted to watermarks of the operator's input, under the current grace period.
type frontier struct {
	store.Progress
	target int64 // where an interrupted closing ends; eventtime.None if there is none
}

// interruptedAt returns a store's position in a closing that the commit interrupted.
func interruptedAt(m checkpoint.Meta, n *graph.Node) (store.Progress, bool) {
	for _, s := range m.Stores {
		if s.Store == n.Name {
			return store.Progress{Closed: s.Closed, After: s.After}, true
		}
	}
	return store.Progress{}, false
}

// committedFrontier returns the latest frontier of a store. Inputs disagree if the topology did not always read them all.
func committedFrontier(committed []checkpoint.Offset, n *graph.Node) (latest frontier, found bool) {
	hash := flow.StoreHash(n.Name)
	for _, o := range committed {
		for _, c := range o.Meta.Frontiers {
			if c.Store != hash {
				continue
			}
			at, _ := interruptedAt(o.Meta, n)
			f := frontier{store.Progress{Closed: flow.Shift(c.Closed, n.FrontierLag()), After: at.After}, eventtime.None}
			if c.Target > c.Closed {
				f.target = flow.Shift(c.Target, n.FrontierLag())
			}
			if !found || f.Closed > latest.Closed || f.Closed == latest.Closed && f.After > latest.After {
				latest, found = f, true
			}
		}
	}
	return latest, found
}

// resumeFrontier returns where a store resumes. A store without a committed frontier starts at fired,
// the watermark of its input. A guard has no closing to complete, and needs no frontier to follow that watermark.
func resumeFrontier(committed []checkpoint.Offset, n *graph.Node, fired int64) frontier {
	switch f, ok := committedFrontier(committed, n); {
	case n.CheckedFor() > 0 && ok:
		return frontier{f.Progress, eventtime.None}
	case n.CheckedFor() > 0:
		return frontier{store.Progress{Closed: eventtime.None}, eventtime.None}
	case ok:
		return f
	}
	for _, o := range committed {
		if at, ok := interruptedAt(o.Meta, n); ok {
			at.Closed = max(at.Closed, fired)
			return frontier{at, eventtime.None}
		}
	}
	return frontier{store.Progress{Closed: fired}, eventtime.None}
}

// skipPartialWindows makes the windows that begin before the input of a store count as closed, so that they are never emitted. Operators
// whose windows have no fixed bounds do that themselves, by flow.Env.Starts.
func (s *Scheduler) skipPartialWindows(n *graph.Node, resumed *frontier) {
	start, beginsLate := s.cfg.Starts[n.Name]
	if slice := s.plan.Slice; slice != nil {
		start, beginsLate = slice.Starts[n.Name]
	}
	if !beginsLate {
		return
	}
	if s.env.Starts == nil {
		s.env.Starts = map[int]flow.Start{}
	}
	s.env.Starts[n.ID] = flow.Start{Input: start, PartialUntil: n.PartialUntil(start)}
	if closed, ok := n.LastPartialClose(start); ok && closed > resumed.Closed {
		resumed.Progress = store.Progress{Closed: closed}
	}
}

// committedFired returns the watermark up to which every store of a stage has closed what is due. After a grace period was
// shortened, that is less than the committed fired: otherwise the finals that are now overdue would be late downstream.
func committedFired(committed []checkpoint.Offset, sub *graph.Sub, stage int, fired int64) int64 {
	for _, n := range sub.Stores {
		if f, ok := committedFrontier(committed, n); ok && sub.Stages[n.ID] == stage && n.CheckedFor() == 0 {
			fired = min(fired, flow.Shift(f.Closed, sub.Delays[n.ID]))
		}
	}
	return fired
}

// CommittedProgress returns how far a store had closed according to the committed offsets of its task.
func CommittedProgress(committed []checkpoint.Offset, sub *graph.Sub, n *graph.Node) store.Progress {
	stage, fired := sub.Stages[n.ID], eventtime.None
	for _, o := range committed {
		if sub.TopicStages[o.Topic] == stage {
			fired = max(fired, o.Meta.Fired)
		}
	}
	return resumeFrontier(committed, n, flow.Behind(committedFired(committed, sub, stage, fired), sub.Delays[n.ID])).Progress
}

// trackFrontiers selects the stores whose frontiers are committed. If one is missing, the task commits even without input:
// the next deployment may change the grace period.
func (s *Scheduler) trackFrontiers() {
	var missing, untracked []string
	for _, o := range s.ops {
		switch {
		case !o.hasStore || !o.node.HasFrontier():
		case len(s.tracked) == checkpoint.MaxFrontiers:
			untracked = append(untracked, o.node.Name)
		default:
			s.tracked = append(s.tracked, o)
			if _, ok := committedFrontier(s.cfg.Committed, o.node); ok || o.watermark() == eventtime.None {
				continue
			}
			s.mustCommit = true
			if o.node.ClosesRows() {
				missing = append(missing, o.node.Name)
			}
		}
	}
	for _, o := range s.ops { // last, so that they take no window's place
		if o.node.CheckedFor() > 0 && len(s.tracked) < checkpoint.MaxFrontiers {
			s.tracked = append(s.tracked, o)
			s.mustCommit = s.mustCommit || o.resumed.Closed == eventtime.None && o.watermark() != eventtime.None
		}
	}
	if len(missing) > 0 {
		s.env.Log.Info("cannot detect grace period changes for window stores whose closed windows are not yet recorded, as in a new "+
			"store; assuming that their grace periods are unchanged", "task", s.cfg.Task, "stores", missing)
	}
	if len(untracked) > 0 {
		s.env.Log.Warn("the task has too many windowed stores and processors to track their closed windows in offset commit "+
			"metadata; changing the grace period of the listed stores, or upstream of them, would lose or repeat final results, "+
			"so keep those grace periods unchanged",
			"task", s.cfg.Task, "limit", checkpoint.MaxFrontiers, "stores", untracked)
	}
}

// frontiers returns what to commit along with the watermarks.
func (s *Scheduler) frontiers() []checkpoint.Frontier {
	var list []checkpoint.Frontier
	for _, o := range s.tracked {
		at := min(s.commitWatermark(o.stage), o.limit.current())
		closed := max(o.resumed.Closed, o.Progress().Closed, flow.Behind(min(o.stage.fired, o.limit.fired(), at), o.delay))
		target := closed
		// Until a limited store begins to close, upstream operators may still add calls that lower its limit.
		if s.InStep() && (o.limit == nil || o.Resume() != eventtime.None) {
			target = max(closed, o.resumed.target, flow.Behind(min(at, s.steps.current.until), o.delay))
		}
		lag := o.node.FrontierLag()
		list = append(list, checkpoint.Frontier{
			Store: flow.StoreHash(o.node.Name), Closed: flow.Shift(closed, -lag), Target: flow.Shift(target, -lag),
		})
	}
	return list
}

// closingAt returns the watermark at which an operator fires in a step, and whether it has to. An interrupted
// closing is completed even if the grace period is longer now: a window cannot stay closed for only some of its keys.
func (o *Operator) closingAt(s step) (at int64, due bool) {
	if s.only != nil {
		return flow.Behind(s.until, o.delay), o == s.only
	}
	at, resume := flow.Behind(min(o.reach(), s.until), o.delay), o.Resume()
	return max(at, resume, o.resumed.target), resume != eventtime.None || o.resumed.target > at || dueAt(o.Deadline(), at)
}
