// Package idle has the rule by which a watermark ignores idle inputs. It is the same for the inputs of a task, and for the writers of a
// repartition topic.
package idle

import "github.com/weirstream/weir/internal/data/eventtime"

// A Renewal decides when a watermark may ignore its idle inputs. Its owner knows which inputs those are. Times are in wall-clock ms.
//
// An input that stays silent beside active ones has shown that it has nothing to send. If all were silent, none has shown that: their
// producer may have been down, and may now write its backlog one partition after the other. The first partition would then take the
// watermark to the end of the backlog, and all others would be late. So when one input wakes after all were idle, the others count again
// for one more idle timeout.
//
// A renewal ends early if all inputs are idle again. That makes a false start harmless, as when a transaction marker keeps an input busy
// for a moment. It also means that a renewal never changes whether a task is idle, so the renewals of successive tasks run at the same
// time instead of adding up.
type Renewal struct {
	active int
	wokeAt int64 // when the renewal began; eventtime.None if there is none
}

// NewRenewal returns the state in which that many inputs are active, and no renewal is in progress.
func NewRenewal(active int) Renewal { return Renewal{active: active, wokeAt: eventtime.None} }

// Change notes that an active input has become idle, or an idle one active. It reports whether that has begun or ended a renewal, which
// concerns all inputs.
func (r *Renewal) Change(isIdle bool, now int64) (concernsAll bool) {
	if isIdle {
		r.active--
	} else {
		r.active++
	}
	switch {
	case r.active == 0:
		r.End()
	case r.active == 1 && !isIdle:
		r.Begin(now)
	default:
		return false
	}
	return true
}

// Begin makes the idle inputs count again.
func (r *Renewal) Begin(now int64) { r.wokeAt = now }

// End lets the watermark ignore the idle inputs.
func (r *Renewal) End() { r.wokeAt = eventtime.None }

// InProgress reports whether a renewal has begun and not ended.
func (r *Renewal) InProgress() bool { return r.wokeAt != eventtime.None }

// AllIdle reports whether no input is active.
func (r *Renewal) AllIdle() bool { return r.active == 0 }

// Active returns the number of inputs that are not idle.
func (r *Renewal) Active() int { return r.active }

// Covers reports whether the renewal still applies to an input with the given idle timeout. A clock that was set back ends it too.
func (r *Renewal) Covers(timeout, now int64) bool {
	return r.InProgress() && max(now-r.wokeAt, r.wokeAt-now) < timeout
}
