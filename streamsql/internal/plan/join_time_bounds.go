package plan

import (
	"math"
	"time"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// MaxDuration is the longest window, delay or time bound.
const MaxDuration = 10 * 366 * 24 * time.Hour

// Duration converts an interval of at most MaxDuration without months, which have no fixed length.
func Duration(interval value.Value) (time.Duration, bool) {
	months, days, micros := interval.Interval()
	length := math.Abs(float64(days))*float64(24*time.Hour) + math.Abs(float64(micros))*float64(time.Microsecond)
	return time.Duration(days)*24*time.Hour + time.Duration(micros)*time.Microsecond, months == 0 && length <= float64(MaxDuration)
}

// findTimeBounds sets MinMs and MaxMs, if the conditions bound the distance between the event times of a pair in both directions. The
// bounds only decide how long rows are kept. They may be too wide, because the conditions are evaluated too.
func (j *Join) findTimeBounds() bool {
	lowest, highest := int64(math.MinInt64), int64(math.MaxInt64)
	for _, c := range j.conditions {
		sum := timeSum{join: j}
		if mirrored[c.Op] == "" || !sum.add(c.Args[0], 1) || !sum.add(c.Args[1], -1) || sum.sign[Left]*sum.sign[Right] != -1 {
			continue
		}
		// Rearranged, the condition is: right column - left column op distance.
		op, distance := c.Op, -sum.micros
		if sum.sign[Right] < 0 {
			op, distance = mirrored[op], sum.micros
		}
		left, right := sum.clocks[Left], sum.clocks[Right]
		if op[0] != '<' {
			lowest = max(lowest, FloorDiv(distance, 1000)+right.min-left.max)
		}
		if op[0] != '>' {
			highest = min(highest, -FloorDiv(-distance, 1000)+right.max-left.min)
		}
	}
	j.MinMs, j.MaxMs = lowest, max(lowest, highest)
	return lowest >= -MaxDuration.Milliseconds() && j.MaxMs <= MaxDuration.Milliseconds()
}

// A timeSum is a sum of constant intervals and at most one clocked column of each side.
type timeSum struct {
	join   *Join
	sign   [2]int64
	clocks [2]clock
	micros int64
}

// add adds sign times e, and reports whether the result is still such a sum.
func (s *timeSum) add(e *expr.Expr, sign int64) bool {
	switch {
	case e.Op == expr.OpColumn:
		side, _ := s.join.sideOf(e)
		r := s.join.sides[side]
		c, ok := r.clock(r.Columns[e.Index-s.join.first(side)])
		ok = ok && s.sign[side] == 0
		s.sign[side], s.clocks[side] = sign, c
		return ok
	case e.Op == expr.OpConst && e.Value.Kind() == value.Interval:
		d, ok := Duration(e.Value)
		s.micros += sign * d.Microseconds()
		return ok
	case e.Op == expr.OpCast && IsTimestamp(e.Type): // the time zone is UTC
		return s.add(e.Args[0], sign)
	case e.Op == "+" && len(e.Args) == 2:
		return s.add(e.Args[0], sign) && s.add(e.Args[1], sign)
	case e.Op == "-" && len(e.Args) == 2:
		return s.add(e.Args[0], sign) && s.add(e.Args[1], -sign)
	}
	return false
}

// IsTimestamp reports whether t is a timestamp, with or without time zone.
func IsTimestamp(t value.Type) bool { return t.Kind == value.Timestamp || t.Kind == value.TimestampTZ }

// FloorDiv divides by a positive number and rounds down, also before 1970.
func FloorDiv(a, b int64) int64 {
	if a%b < 0 {
		return a/b - 1
	}
	return a / b
}

// FloorMod returns the remainder of FloorDiv, which is not negative.
func FloorMod(a, b int64) int64 { return a - FloorDiv(a, b)*b }
