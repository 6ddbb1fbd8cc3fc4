// Package connecttype has the names, units and special values of the logical types of Kafka Connect and Debezium. Every format reads them
// here, so that a column means the same in all.
package connecttype

import "time"

// The prefixes of names.
const (
	Connect      = "org.apache.kafka.connect.data."
	Debezium     = "io.debezium."
	DebeziumTime = Debezium + "time."
)

// The names of decimals.
const (
	Decimal         = Connect + "Decimal"                    // the scale is a parameter of the schema
	VariableDecimal = Debezium + "data.VariableScaleDecimal" // a struct of a scale and an unscaled value
)

// A Kind says what a temporal type counts.
type Kind int

// The kinds.
const (
	NotTemporal    Kind = iota
	Date                // since 1970
	Instant             // since 1970 in UTC
	LocalTimestamp      // since 1970 in an unknown zone
	TimeOfDay
	Duration
)

// Day is the unit of a date.
const Day = 24 * time.Hour

// A Temporal is a type whose values are counts of a unit of time.
type Temporal struct {
	Kind Kind
	Unit time.Duration
}

var temporals = map[string]Temporal{
	Connect + "Date":      {Date, Day},
	Connect + "Time":      {TimeOfDay, time.Millisecond},
	Connect + "Timestamp": {Instant, time.Millisecond},

	DebeziumTime + "Date":           {Date, Day},
	DebeziumTime + "Time":           {TimeOfDay, time.Millisecond},
	DebeziumTime + "MicroTime":      {TimeOfDay, time.Microsecond},
	DebeziumTime + "NanoTime":       {TimeOfDay, time.Nanosecond},
	DebeziumTime + "Timestamp":      {LocalTimestamp, time.Millisecond},
	DebeziumTime + "MicroTimestamp": {LocalTimestamp, time.Microsecond},
	DebeziumTime + "NanoTimestamp":  {LocalTimestamp, time.Nanosecond},
	DebeziumTime + "MicroDuration":  {Duration, time.Microsecond},
	DebeziumTime + "NanoDuration":   {Duration, time.Nanosecond},
}

// Named returns the temporal type with a name, or the zero value.
func Named(name string) Temporal { return temporals[name] }

// CountsFromEpoch reports whether a value is a point in time.
func (t Temporal) CountsFromEpoch() bool {
	return t.Kind == Date || t.Kind == Instant || t.Kind == LocalTimestamp
}

// The counts with which Debezium writes PostgreSQL's infinities. For timestamps, it also uses those beyond.
const (
	InfiniteDate, MinusInfiniteDate           = 2146033979, -2147472691
	InfiniteTimestamp, MinusInfiniteTimestamp = 9223372036825200000, -9223372036832400000
)

// Infinity returns the sign of an infinite value, or 0 for a finite one.
func (t Temporal) Infinity(n int64) int {
	switch {
	case !t.CountsFromEpoch():
	case n >= InfiniteTimestamp, t.Kind == Date && n == InfiniteDate:
		return 1
	case n <= MinusInfiniteTimestamp, t.Kind == Date && n == MinusInfiniteDate:
		return -1
	}
	return 0
}

// Time converts a value to UTC. A time of day or a duration begins on 1 January 1970. ok is false if a time.Time cannot hold the value.
func (t Temporal) Time(n int64) (_ time.Time, ok bool) {
	switch {
	case t.Kind == NotTemporal, t.Infinity(n) != 0:
		return time.Time{}, false
	case t.Kind == Date:
		return time.Unix(n*int64(Day/time.Second), 0).UTC(), n == int64(int32(n))
	}
	perSecond := int64(time.Second / t.Unit)
	return time.Unix(n/perSecond, n%perSecond*int64(t.Unit)).UTC(), true
}
