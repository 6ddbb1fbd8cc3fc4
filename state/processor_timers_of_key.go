package state

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/data/storehooks"
)

func init() {
	storehooks.UsageOf = func(pieces any) *storehooks.Usage { return &pieces.(*Pieces).usage }
	storehooks.TimersOf = func(pieces, clock any, schedules bool) any {
		if timers := pieces.(*Pieces).timersOf(clock.(Clock), schedules); timers != nil {
			return timers.alarms
		}
		return nil
	}
}

// A timerList is some timers of a processor, by name.
type timerList []*Timer

func (s *Pieces) timersOf(clock Clock, schedules bool) (timers timerList) {
	for _, name := range slices.Sorted(maps.Keys(s.declared)) {
		if t, ok := s.declared[name].(*Timer); ok && t.clock == clock && t.taskScoped == schedules {
			timers = append(timers, t)
		}
	}
	return timers
}

func (timers timerList) alarms(after, until int64) (found []Alarm) {
	for _, t := range timers {
		row := t.get("")
		if row == nil {
			continue
		}
		if set := row.Value.(*timerCell); after < set.at && set.at <= until && !(set.setAtEnd && t.store.ending) {
			a, err := t.store.alarmOf(row)
			if err != nil {
				t.store.fail(err)
				break
			}
			if t.clock == WallTime && until != math.MaxInt64 {
				a.At = set.nextFiring(storehooks.TimerStep{Horizon: until}, t.store.ending)
			}
			found = append(found, a)
		}
	}
	slices.SortStableFunc(found, func(a, b Alarm) int { return cmp.Compare(a.At, b.At) })
	return found
}

// noteErasure is called before the timer of the current key is moved to a time, which is MaxInt64 if it is canceled.
func (t *Timer) noteErasure(to int64) {
	if s := t.store; s != nil && t.clock == WallTime && !t.taskScoped && s.firing == nil && !s.usage.ErasedWallTimer {
		row := t.get("")
		s.usage.ErasedWallTimer = row != nil && row.Value.(*timerCell).at < to
	}
}
