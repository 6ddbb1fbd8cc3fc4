package scheduler

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Two kinds of operators hold a record while the task's watermark moves on, and the record must not be late when they emit it.
//
//   - MapDurable holds it until a call returns, which may take hours. The nodes that wait for it must not fire meanwhile. The
//     task's own watermark keeps advancing, so that windows upstream of the operator and on other branches still close.
//   - Updates, like Combine, holds it until a flush. The nodes that wait for it may fire at any time, because firing flushes it
//     first. But as long as it holds a change, they must not count as having fired just because they had nothing to fire.

// A watermarkLimit limits the watermark at which the nodes that wait for the same operators fire, judge records, commit and
// report progress. Nil is no limit.
type watermarkLimit struct {
	calls     []flow.Durable
	updates   []*Operator
	released  int64 // the latest limit at which nothing was due or unflushed; see flow.Env.LimitedFired
	committed int64 // fired() at the last commit
}

// current returns the highest task watermark at which the nodes may fire.
func (l *watermarkLimit) current() int64 {
	limit := int64(math.MaxInt64)
	if l != nil {
		for _, d := range l.calls {
			limit = min(limit, d.Limit())
		}
	}
	return limit
}

// fired returns the highest task watermark up to which the nodes can have fired.
func (l *watermarkLimit) fired() int64 {
	if l == nil {
		return math.MaxInt64
	}
	return min(l.released, l.current())
}

func (l *watermarkLimit) firedAtCommit() int64 {
	if l == nil {
		return math.MaxInt64
	}
	return l.committed
}

// progress returns the highest task watermark that a repartition sink may report, and whether more records will reach it.
func (l *watermarkLimit) progress() (limit int64, pending bool) {
	if limit = l.fired(); l != nil {
		for _, d := range l.calls {
			limit, pending = min(limit, d.Carried()), pending || d.Pending() > 0
		}
	}
	return limit, pending
}

// linkLimits finds the operators that hold records, and gives each node that waits for some of them its limit.
func (s *Scheduler) linkLimits() (limitOf map[int]*watermarkLimit) {
	waits := make([]watermarkLimit, len(s.plan.Nodes)) // by node
	for _, o := range s.ops {
		if d, ok := o.Stateful.(flow.Durable); ok {
			s.durables = append(s.durables, d)
			for id := range s.sub.WaitsFor(o.node) {
				if id != o.node.ID {
					waits[id].calls = append(waits[id].calls, d)
				}
			}
		}
		for id := range s.sub.WaitsForUpdates(o.node) {
			waits[id].updates = append(waits[id].updates, o)
		}
	}
	for id, w := range waits {
		if len(w.calls)+len(w.updates) == 0 {
			continue
		}
		if limitOf == nil {
			limitOf, s.env.LimitedFired = map[int]*watermarkLimit{}, make([]*int64, len(waits))
		}
		i := slices.IndexFunc(s.limits, func(l *watermarkLimit) bool {
			return slices.Equal(l.calls, w.calls) && slices.Equal(l.updates, w.updates)
		})
		if i < 0 {
			w.released, w.committed = w.current(), math.MinInt64
			i, s.limits = len(s.limits), append(s.limits, &w)
		}
		limitOf[id], s.env.LimitedFired[id] = s.limits[i], &s.limits[i].released
	}
	for _, o := range s.ops {
		o.limit = limitOf[o.node.ID]
	}
	return limitOf
}

// releaseLimits follows the limits: down at once, and up only after everything that became due has fired and left the
// buffers of MapAsync. It must run before the fired watermark of a stage advances.
func (s *Scheduler) releaseLimits() {
	due := s.EventTimeDue() || slices.ContainsFunc(s.buffering, func(o *Operator) bool { return o.limit != nil && o.hasUnflushed() })
	for _, l := range s.limits {
		limit := l.current()
		for _, o := range l.updates {
			if o.hasUnflushed() || slices.ContainsFunc(o.flushFirst, (*Operator).hasUnflushed) {
				limit = min(limit, l.released, o.stage.fired)
			}
		}
		if !due || limit < l.released {
			l.released = limit
		}
	}
}

// hasUnflushed reports whether Flush may emit records.
func (o *Operator) hasUnflushed() bool {
	return o.Dirty() > 0 || o.holder != nil && o.holder.Held() > 0
}
