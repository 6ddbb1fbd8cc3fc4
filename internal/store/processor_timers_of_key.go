package store

import (
	"cmp"
	"maps"
	"math"
	"slices"
)

// Usage is what the calls of a processor have done with its store since that was opened.
type Usage struct {
	TaskWrites int // to variables that all keys share
	Uncanceled int // the declared wall-clock timers that no record has canceled for any key
}

// Usage returns counters that the store keeps up to date.
func (s *Pieces) Usage() *Usage { return &s.usage }

// Pass notes that a record of its key has reached an overdue timer. It returns the number of such records, and whether an earlier record
// has set the timer to the time that it already had. The store forgets both when it evicts the row.
func (a Alarm) Pass() (records int, isRepeated bool) {
	set := a.row.Value.(*timerCell)
	set.passed++
	return int(set.passed), set.isRepeated
}

// WasCanceled reports whether a record has canceled the timer for any key since the store was opened.
func (t *Timer) WasCanceled() bool { return t.wasCanceled }

// A TimerList is some timers of a processor, by name.
type TimerList []*Timer

// TimersOf returns the per-key timers of a clock, or else its schedules. It returns nil if the processor declares none.
func (s *Pieces) TimersOf(clock Clock, schedules bool) (timers TimerList) {
	for _, name := range slices.Sorted(maps.Keys(s.declared)) {
		if t, ok := s.declared[name].(*Timer); ok && t.clock == clock && t.taskScoped == schedules {
			timers = append(timers, t)
		}
	}
	return timers
}

// Alarms returns the timers that are set for the current key in a range of times, in the order in which they fire. It must be called during
// a call of the processor.
func (timers TimerList) Alarms(after, until int64) (found []Alarm) {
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
				a.At = set.nextFiring(TimerStep{Horizon: until}, t.store.ending)
			}
			found = append(found, a)
		}
	}
	slices.SortStableFunc(found, func(a, b Alarm) int { return cmp.Compare(a.At, b.At) })
	return found
}

// pendingWall returns the setting for the current key, if t is a wall-clock timer that a record is about to change.
func (t *Timer) pendingWall() *timerCell {
	if t.store == nil || t.clock != WallTime || t.taskScoped || t.store.firing != nil {
		return nil
	}
	if row := t.get(""); row != nil {
		return row.Value.(*timerCell)
	}
	return nil
}

func (t *Timer) noteCancel() {
	if !t.wasCanceled && t.pendingWall() != nil {
		t.wasCanceled = true
		t.store.usage.Uncanceled--
	}
}

// noteSet finds repeated settings. Two in the same millisecond do not count, because they may both be relative to the clock.
func (t *Timer) noteSet(set *timerCell) {
	if t.store != nil {
		set.setAt = uint32(t.store.wall)
	}
	if old := t.pendingWall(); old != nil && old.at == set.at {
		set.passed, set.isRepeated = old.passed, old.isRepeated || old.setAt != set.setAt
	}
}
