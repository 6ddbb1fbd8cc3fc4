package operator

import "github.com/weirstream/weir/internal/store"

// HasTimerBy reports whether an event-time timer is set for ms or earlier. Unlike NextResult, it disregards the timers that were canceled
// or postponed.
func (op *processor) HasTimerBy(ms int64) (bool, error) {
	timer, _, err := op.Pieces.Due(store.EventTime, ms)
	return timer != nil, err
}
