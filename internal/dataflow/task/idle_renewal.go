package task

import "github.com/weirstream/weir/watermark"

// An idleRenewal decides which idle inputs a watermark may ignore. The inputs are those of a stage, or the writers of a repartition topic.
//
// An input that stays silent beside active ones has shown that it has nothing to send. If all were silent, none has shown that: their
// producer may have been down, and may now write its backlog one partition after the other. The first partition would then take the
// watermark to the end of the backlog, and all others would be late. So when one input wakes after all were idle, the others count again
// for one more idle timeout.
//
// A renewal ends early if all inputs are idle again. That makes a false start harmless, as when a transaction marker keeps an input busy
// for a moment. It also means that a renewal never changes whether a task is idle, so the renewals of successive tasks run at the same
// time instead of adding up.
type idleRenewal struct {
	isActive []bool // by input
	active   int
	wokeAt   int64 // when the renewal began, in ms; watermark.None if there is none
}

// newIdleRenewal returns the state in which all inputs are idle.
func newIdleRenewal(inputs int) idleRenewal {
	return idleRenewal{isActive: make([]bool, inputs), wokeAt: watermark.None}
}

// set records whether an input is idle. It reports whether that has begun or ended a renewal, which concerns all inputs.
func (r *idleRenewal) set(input int, idle bool, now int64) (concernsAll bool) {
	if r.isActive[input] != idle {
		return false
	}
	r.isActive[input] = !idle
	if idle {
		r.active--
	} else {
		r.active++
	}
	switch {
	case r.active == 0:
		r.end()
	case r.active == 1 && !idle:
		r.wokeAt = now
	default:
		return false
	}
	return true
}

func (r *idleRenewal) end()             { r.wokeAt = watermark.None }
func (r *idleRenewal) inProgress() bool { return r.wokeAt != watermark.None }

// covers reports whether the renewal still applies to an input with the given idle timeout. A clock that was set back ends it too.
func (r *idleRenewal) covers(timeout, now int64) bool {
	return r.inProgress() && max(now-r.wokeAt, r.wokeAt-now) < timeout
}

// ignores reports whether the watermark may leave out an input.
func (r *idleRenewal) ignores(input int, timeout, now int64) bool {
	return !r.isActive[input] && !r.covers(timeout, now)
}
