package store

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/data/storehooks"
)

func init() {
	storehooks.PassTimer = func(alarm any) (int, bool) {
		set := alarm.(Alarm).row.Value.(*timerCell)
		set.passed++
		return int(set.passed), set.isRepeated
	}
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
