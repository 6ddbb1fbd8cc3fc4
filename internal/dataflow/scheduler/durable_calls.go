package scheduler

import (
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// durableCalls is the MapDurable operators of a task.
type durableCalls struct {
	durables []flow.Durable
	warnAt   int64 // see warnOfPausedInput
}

// CallsReady reports whether StepCalls has work to do.
func (c *durableCalls) CallsReady() bool { return slices.ContainsFunc(c.durables, flow.Durable.Ready) }

// CallsFull reports whether input and wall-clock timers must wait. Calls and their results never depend on either, so this
// cannot deadlock, even if the results return to the task through a topic.
func (c *durableCalls) CallsFull() bool {
	return len(c.durables) > 0 && slices.ContainsFunc(c.durables, flow.Durable.Full)
}

// warnOfPausedInput logs the operators that pause the task. Quick calls also reach the limit while there is a backlog, so it
// ignores an operator whose records are all recent.
func (c *durableCalls) warnOfPausedInput(cfg *Config, now int64) {
	const checkEvery, minAge, warnEvery = 1000, 10_000, 60_000 // ms
	if now < c.warnAt || !c.CallsFull() {
		return
	}
	c.warnAt = now + checkEvery
	for _, d := range c.durables {
		stats := d.Stats()
		if !d.Full() || stats.OldestMs < minAge {
			continue
		}
		c.warnAt = now + warnEvery
		cfg.Context.Env.Log.Warn("MapDurable has reached its limit of pending records, so the task's input is paused", "task", cfg.Task,
			"operator", cfg.Plan.Nodes[d.Node()].Declared(), "pending", d.Pending(), "running", stats.Running, "retrying", stats.Retrying,
			"oldest", time.Duration(stats.OldestMs)*time.Millisecond,
			"hint", "check the called service, give the call a timeout, or raise the operator's concurrency")
	}
}

// PendingCalls returns the number of records that the task's MapDurable operators hold.
func (c *durableCalls) PendingCalls() (n int) {
	for _, d := range c.durables {
		n += d.Pending()
	}
	return n
}

// NextRetry returns the wall-clock time at which the next failed MapDurable call is repeated, or MaxInt64.
func (c *durableCalls) NextRetry() int64 {
	next := int64(math.MaxInt64)
	for _, d := range c.durables {
		next = min(next, d.NextRetry())
	}
	return next
}

// EachCallStats calls f with the declared name and the pending records of each MapDurable operator.
func (s *Scheduler) EachCallStats(f func(operator string, stats flow.CallStats)) {
	for _, d := range s.durables {
		f(s.plan.Nodes[d.Node()].Declared(), d.Stats())
	}
}

// StepCalls emits results and starts calls, unless windows must close first. It does not wait for wall-clock timers, which may be due
// without a break.
func (s *Scheduler) StepCalls() error {
	if !s.CallsReady() || s.EventTimeDue() {
		return nil
	}
	for _, d := range s.durables {
		s.releaseLimits()
		changed, err := s.fireResult(d.Step(s.ctx, s.cfg.MaxResults))
		if err != nil {
			return err
		}
		s.mustCommit = s.mustCommit || changed
		s.findDeadline()
	}
	s.updateFired()
	return nil
}
