//go:build !race

package saga_test

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/event/saga"
)

// A course is what the statuses and releases of TestGeneratedHistories show about one run of a trip.
type course struct {
	status   saga.Status[Order]
	isRerun  bool
	operated bool // an operator has skipped a step, whose result is then missing

	refundDue, refunded bool // of the approval

	pivots  []string // those that the trip may have reached
	added   []string // the steps that were added since
	excused []string // the added steps that have preceded one of pivots

	sentIn *release // the release in which the trip has sent its first pivot
	barred []string // the steps that sentIn lacks, and that have always preceded its pivot
	others []string // the other steps since sentIn
}

func (c *course) hasResult(step string) bool {
	return slices.Contains(strings.Fields(c.status.Data.Receipt), step)
}

// follow notes a release.
func (c *course) follow(previous, r release) {
	for i, s := range r.steps {
		if len(c.pivots) > 0 && !previous.has(s.id) {
			c.added = append(c.added, s.id)
		}
		precedes := func(pivot string) bool { return i < r.index(pivot) }
		if slices.Contains(c.added, s.id) && (precedes(r.pivot) || slices.ContainsFunc(c.pivots, precedes)) {
			c.excused = append(c.excused, s.id)
		}
		switch {
		case c.sentIn == nil:
		case !c.sentIn.has(s.id) && precedes(c.sentIn.pivot):
			c.barred = append(c.barred, s.id)
		default:
			c.others = append(c.others, s.id)
		}
	}
}

// owed returns the steps of a release that the trip must have done when it completes.
func (c *course) owed(r release) release {
	r.steps = slices.DeleteFunc(slices.Clone(r.steps), func(s releasedStep) bool {
		return slices.Contains(c.excused, s.id) && !c.hasResult(s.id)
	})
	return r
}

// checkRefund checks that a compensation covers the approval exactly if the trip has accepted one.
func (h *history) checkRefund(c *course, hadApproval bool) {
	r, s := h.release, c.status
	if s.Phase == saga.Running && !hadApproval && c.hasResult(approval) {
		c.refundDue = r.index(approval) < r.index(r.pivot)
	}
	if !r.has(approval) { // release.topology then has it without an Undo
		c.refundDue = false
	}
	if s.Phase == saga.Compensating && strings.HasPrefix(s.Step, approval) {
		c.refunded = true
		h.check(c.hasResult(approval) || s.Stuck || h.restores || c.isRerun, "the trip refunds an approval that it has not received")
	}
	h.check(s.Phase != saga.Compensated || c.refunded || !c.refundDue, "the trip is compensated without a refund")
}

// checkStatus checks that no new step runs before a passed pivot, and that a completed trip has the result of each step.
func (h *history) checkStatus(c *course, s saga.Status[Order]) {
	r, step := h.release, strings.TrimSuffix(s.Step, "-renamed")
	begins := s.Phase == saga.Running && s.Attempt == 1 && s.Reason == "" && step != strings.TrimSuffix(c.status.Step, "-renamed")
	if begins && step == r.pivot && step != approval && len(c.pivots) == 0 {
		c.sentIn = &r
	}
	if r.has(r.pivot) && r.index(step) >= r.index(r.pivot) {
		c.pivots = append(c.pivots, r.pivot)
	}
	hadApproval := c.hasResult(approval)
	c.status = s
	h.checkRefund(c, hadApproval)
	if begins && !h.restores && !c.isRerun { // otherwise the trip may have adopted the step
		h.check(!slices.Contains(c.barred, step) || slices.Contains(c.others, step), "step %s runs although the pivot has passed", step)
	}
	if s.Phase == saga.Completed && !c.operated {
		for _, owed := range c.owed(r).steps {
			h.check(h.retired[owed.id] || c.hasResult(owed.id), "the trip is completed without the result of %s", owed.id)
		}
	}
}
