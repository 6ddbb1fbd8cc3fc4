package expr

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// A ZoneUse is the set of properties of PostgreSQL's session time zone that an operation depends on. A job computes it in UTC.
type ZoneUse uint8

// The properties in which a zone can differ from UTC.
const (
	ZoneOffset  ZoneUse = 1 << iota // any offset
	ZoneMinutes                     // an offset that is no whole number of hours
	ZoneChanges                     // an offset that changes, so that a day can have 23 or 25 hours
)

// zoneless lists the operations that take a timestamptz as an instant. All others are assumed to use the zone, including future ones.
var zoneless = []string{
	"=", "<>", "<", "<=", ">", ">=", "is distinct from", "in", "nullif", "greatest", "least", "is null", "case", "coalesce", "not in",
	"date_bin", "$succeeds",
}

// ZoneUse returns what the outermost operation of e needs of the zone. For a constant, that includes all folded operations.
func (e *Expr) ZoneUse() ZoneUse {
	has := func(k value.Kind) bool {
		return slices.ContainsFunc(e.Args, func(arg *Expr) bool { return arg.Type.Kind == k })
	}
	switch {
	case e.Op == OpConst:
		return e.zoneUse
	case e.external, e.Op == "timezone", strings.HasPrefix(e.Op, opItem):
		return 0
	case e.addsZone():
		return ZoneOffset
	case !has(value.TimestampTZ):
		return 0
	case has(value.Date), has(value.Timestamp): // nullif compares these without a cast
		return ZoneOffset
	case slices.Contains(zoneless, e.Op), e.Op == "-" && !has(value.Interval):
		return 0
	case e.Op == "+", e.Op == "-":
		return e.interval().shiftUse()
	case e.Op == "date_trunc", e.Op == "extract", e.Op == "date_part":
		return e.fieldUse()
	}
	return ZoneOffset
}

// addsZone reports whether e makes an instant of a time that may have no zone.
func (e *Expr) addsZone() bool {
	if e.Op == "to_timestamp" && !e.external {
		return len(e.Args) == 2 && !strings.Contains(value.Upper(e.Args[1].Value.Text()), "TZH")
	}
	return e.Op == OpCast && e.Type.Kind == value.TimestampTZ
}

// interval returns the first argument of that type.
func (e *Expr) interval() *Expr {
	return e.Args[slices.IndexFunc(e.Args, func(arg *Expr) bool { return arg.Type.Kind == value.Interval })]
}

// shiftUse returns what adding the interval e to an instant needs of the zone.
func (e *Expr) shiftUse() ZoneUse {
	switch {
	case e.Op == OpConst:
		return ShiftUse(e.Value)
	case e.Op == "*", e.Op == "/":
		return e.interval().shiftUse()
	}
	return ZoneOffset
}

// ShiftUse returns what adding an interval to an instant needs of the zone. PostgreSQL adds months and days to the local time.
func ShiftUse(interval value.Value) ZoneUse {
	if interval.IsNull() {
		return 0
	}
	switch months, days, _ := interval.Interval(); {
	case months != 0:
		return ZoneOffset
	case days != 0:
		return ZoneChanges
	}
	return 0
}

// field returns the first argument of date_trunc, extract or date_part.
func (e *Expr) field() string {
	name := value.Lower(e.Args[0].Value.Text())
	if unit, ok := value.LookupUnit(name); ok {
		return unit.Name
	}
	return name
}

func (e *Expr) fieldUse() ZoneUse {
	switch field, truncates := e.field(), e.Op == "date_trunc"; {
	case slices.Contains([]string{"epoch", "microsecond", "millisecond", "second"}, field), field == "minute" && truncates:
		return 0
	case field == "minute", field == "hour" && truncates:
		return ZoneMinutes
	}
	return ZoneOffset
}

// LocalOperands returns the operands of a local time that e reads back from the instant that it was made into, or nil. The zone cancels out
// in such an expression, as in to_char(day, 'YYYY-MM') and date_trunc('month', day)::date, whose functions take no date.
func (e *Expr) LocalOperands() []*Expr {
	var instant *Expr
	switch {
	case e.external:
		return nil
	case e.Op == OpCast && (e.Type.Kind == value.Date || e.Type.Kind == value.Timestamp), e.Op == "to_char":
		instant = e.Args[0]
	case (e.Op == "extract" || e.Op == "date_part") && e.field() != "epoch":
		instant = e.Args[1]
	default:
		return nil
	}
	for instant.Op == "date_trunc" && !instant.external {
		instant = instant.Args[1]
	}
	if !instant.addsZone() {
		return nil
	}
	// A time of day may not exist in the zone, and a text may have an offset of its own.
	from := instant.Args[0].Type.Kind
	isLocal := from == value.Timestamp || instant.Op == "to_timestamp"
	if from == value.Date || (isLocal && e.Type.Kind == value.Date) {
		return instant.Args
	}
	return nil
}
