package task

import "math"

// A timerStore is an operator with timers; see store.Pieces.PendingTimers.
type timerStore interface {
	PendingTimers() (nextWall int64, deferred int, err error)
}

// LogPendingTimers logs the timers that a bounded run leaves for a later run.
func (t *Task) LogPendingTimers() {
	for _, o := range t.ops {
		store, ok := o.Stateful.(timerStore)
		if !ok {
			continue
		}
		log := t.Env.Log.With("task", t.ID, "operator", o.node.Name)
		next, deferred, err := store.PendingTimers()
		if err != nil {
			log.Warn("cannot list the timers that are still pending at the end of the bounded run (-once or RunUntilEnd); "+
				"any such timers stay in the state store for a later run", "error", err)
			continue
		}
		if next != math.MaxInt64 {
			log.Warn("the bounded run leaves wall-clock timers or schedules pending, because -once and RunUntilEnd stop at the end of the input; "+
				"a later run fires them when they are due",
				"next_due", formatTime(next))
		}
		if deferred > 0 {
			log.Info("the bounded run leaves event-time timers pending because timer callbacks set them at the end of the "+
				"input; they will fire in a later run", "timers", deferred)
		}
	}
}
