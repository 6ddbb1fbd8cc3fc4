package operator

import (
	"cmp"
	"math"
	"time"

	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// clockConditions are the conditions of a [plan.ClockFilter]. Times of the wall clock are in ms.
type clockConditions []plan.ClockCondition

const never = math.MaxInt64

// endOfClock is a time that no clock reaches.
var endOfClock = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()

// addMonths moves a time in microseconds as an interval does: a day that the new month lacks becomes its last.
func addMonths(micros int64, months int32) int64 {
	if months == 0 {
		return micros
	}
	t := time.UnixMicro(micros).UTC()
	moved := t.AddDate(0, int(months), 0)
	if moved.Day() != t.Day() {
		moved = moved.AddDate(0, 0, -moved.Day())
	}
	return moved.UnixMicro()
}

// threshold returns the time with which a condition compares now() plus its months. Infinities become distant years.
func threshold(c plan.ClockCondition, row value.Row) int64 {
	const distant = 1 << 60
	return min(max(row[c.Slot].Micros(), -distant), distant) - c.Micros
}

func (all clockConditions) hold(row value.Row, now int64) bool {
	for _, c := range all {
		if row[c.Slot].IsNull() {
			return false
		}
		outcome := "<=>"[1+cmp.Compare(threshold(c, row), addMonths(now*1000, c.Months))]
		if outcome != c.Op[0] && outcome != c.Op[len(c.Op)-1] {
			return false
		}
	}
	return true
}

// nextChange returns the first time after now at which hold has another result, or never.
//
// With months, that can happen on four days in a row, and at their ends: now() minus a month passes through February 28 on each day from
// March 28 to 31.
func (all clockConditions) nextChange(row value.Row, now int64) int64 {
	const day = value.Day / 1000
	next, holds := int64(never), all.hold(row, now)
	for _, c := range all {
		first, days := plan.FloorDiv(addMonths(threshold(c, row), -c.Months), 1000), int64(1)
		if c.Months != 0 {
			days = 4
		}
		for at := first; at < first+days*day; at += day {
			for _, t := range [...]int64{at, at + 1, at - plan.FloorMod(at, day) + day} {
				if now < t && t < next && t <= endOfClock && all.hold(row, t) != holds {
					next = t
				}
			}
		}
	}
	return next
}
