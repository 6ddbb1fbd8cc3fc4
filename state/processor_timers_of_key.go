package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/data/storehooks"
)

func init() {
	storehooks.EventTimersOf = func(pieces any) any { return pieces.(*Pieces).eventTimers().appendAlarms }
}

// keyTimers is the per-key event-time timers of a processor, by name.
type keyTimers []*Timer

func (s *Pieces) eventTimers() (timers keyTimers) {
	for _, name := range slices.Sorted(maps.Keys(s.declared)) {
		if t, ok := s.declared[name].(*Timer); ok && t.clock == EventTime && !t.taskScoped {
			timers = append(timers, t)
		}
	}
	return timers
}

func (timers keyTimers) appendAlarms(dst []Alarm, after, until int64) []Alarm {
	for _, t := range timers {
		row := t.get("")
		if row == nil {
			continue
		}
		if at := row.Value.(*timerCell).at; after < at && at <= until {
			a, err := t.store.alarmOf(row)
			if err != nil {
				t.store.fail(err)
				break
			}
			dst = append(dst, a)
		}
	}
	slices.SortStableFunc(dst, func(a, b Alarm) int { return cmp.Compare(a.At, b.At) })
	return dst
}
