package registry

import (
	"bytes"
	"time"
)

// A timeWriter writes the date, time or duration for which an integer stands.
type timeWriter func(c *conversion, n int64)

// timeWriters has the temporal types by their Avro logical type or their name in Kafka Connect.
var timeWriters = map[string]timeWriter{
	"date":                   (*conversion).writeDate,
	"time-millis":            inUnit(time.Millisecond, (*conversion).writeTimeOfDay),
	"time-micros":            inUnit(time.Microsecond, (*conversion).writeTimeOfDay),
	"timestamp-millis":       inUnit(time.Millisecond, (*conversion).writeInstant),
	"timestamp-micros":       inUnit(time.Microsecond, (*conversion).writeInstant),
	"timestamp-nanos":        inUnit(time.Nanosecond, (*conversion).writeInstant),
	"local-timestamp-millis": inUnit(time.Millisecond, (*conversion).writeLocalTimestamp),
	"local-timestamp-micros": inUnit(time.Microsecond, (*conversion).writeLocalTimestamp),
	"local-timestamp-nanos":  inUnit(time.Nanosecond, (*conversion).writeLocalTimestamp),

	"org.apache.kafka.connect.data.Date":      (*conversion).writeDate,
	"org.apache.kafka.connect.data.Time":      inUnit(time.Millisecond, (*conversion).writeTimeOfDay),
	"org.apache.kafka.connect.data.Timestamp": orInfinity(inUnit(time.Millisecond, (*conversion).writeInstant)),

	"io.debezium.time.Date":           (*conversion).writeDebeziumDate,
	"io.debezium.time.Time":           inUnit(time.Millisecond, (*conversion).writeTimeOfDay),
	"io.debezium.time.MicroTime":      inUnit(time.Microsecond, (*conversion).writeTimeOfDay),
	"io.debezium.time.NanoTime":       inUnit(time.Nanosecond, (*conversion).writeTimeOfDay),
	"io.debezium.time.Timestamp":      orInfinity(inUnit(time.Millisecond, (*conversion).writeLocalTimestamp)),
	"io.debezium.time.MicroTimestamp": orInfinity(inUnit(time.Microsecond, (*conversion).writeLocalTimestamp)),
	"io.debezium.time.NanoTimestamp":  orInfinity(inUnit(time.Nanosecond, (*conversion).writeLocalTimestamp)),
	"io.debezium.time.MicroDuration":  inUnit(time.Microsecond, (*conversion).writeDuration),
	"io.debezium.time.NanoDuration":   inUnit(time.Nanosecond, (*conversion).writeDuration),
}

// inUnit splits a count of units into seconds and nanoseconds, which both have its sign.
func inUnit(unit time.Duration, write func(c *conversion, seconds, nanos int64)) timeWriter {
	perSecond := int64(time.Second / unit)
	return func(c *conversion, n int64) { write(c, n/perSecond, n%perSecond*int64(unit)) }
}

// orInfinity recognizes the numbers that Debezium sends for PostgreSQL's infinite timestamps, and the extremes beyond them.
func orInfinity(finite timeWriter) timeWriter {
	return func(c *conversion, n int64) {
		switch {
		case n >= 9223372036825200000:
			c.write(`"infinity"`)
		case n <= -9223372036832400000:
			c.write(`"-infinity"`)
		default:
			finite(c, n)
		}
	}
}

// writeDebeziumDate recognizes the numbers that Debezium sends for PostgreSQL's infinite dates.
func (c *conversion) writeDebeziumDate(days int64) {
	switch days {
	case 2146033979:
		c.write(`"infinity"`)
	case -2147472691:
		c.write(`"-infinity"`)
	default:
		c.writeDate(days)
	}
}

const secondsPerDay = 24 * 60 * 60

func (c *conversion) writeDate(days int64) {
	if days != int64(int32(days)) {
		c.failf("the date %d is out of range", days)
		return
	}
	c.write(c.startDate(time.Unix(days*secondsPerDay, 0).UTC()))
}

func (c *conversion) writeInstant(seconds, nanos int64)        { c.writeTimestamp(seconds, nanos, "Z") }
func (c *conversion) writeLocalTimestamp(seconds, nanos int64) { c.writeTimestamp(seconds, nanos, "") }

func (c *conversion) writeTimestamp(seconds, nanos int64, zone string) {
	t := time.Unix(seconds, nanos).UTC()
	end := c.startDate(t)
	c.writeByte('T')
	c.writeClock((t.Unix()%secondsPerDay+secondsPerDay)%secondsPerDay, int64(t.Nanosecond()))
	c.write(zone)
	c.write(end)
}

// startDate opens a string with the date of t, and returns the text that ends it. Years outside RFC 3339 follow PostgreSQL.
func (c *conversion) startDate(t time.Time) (end string) {
	year, month, day := t.Date()
	end = `"`
	if year < 1 {
		year, end = 1-year, ` BC"`
	}
	c.writeByte('"')
	c.writePadded(int64(year / 100))
	c.writePadded(int64(year % 100))
	c.writeByte('-')
	c.writePadded(int64(month))
	c.writeByte('-')
	c.writePadded(int64(day))
	return end
}

// writeTimeOfDay also accepts negative times and more than 24 hours, which MySQL's TIME can hold.
func (c *conversion) writeTimeOfDay(seconds, nanos int64) {
	c.writeByte('"')
	c.writeClock(c.writeSign(seconds, nanos))
	c.writeByte('"')
}

func (c *conversion) writeDuration(seconds, nanos int64) {
	c.write(`"PT`)
	seconds, nanos = c.writeSign(seconds, nanos)
	c.writeInt(seconds)
	c.writeFraction(nanos)
	c.write(`S"`)
}

// writeSign writes a minus for a negative length of time, and returns its magnitude.
func (c *conversion) writeSign(seconds, nanos int64) (_, _ int64) {
	if seconds < 0 || nanos < 0 {
		c.writeByte('-')
		return -seconds, -nanos
	}
	return seconds, nanos
}

func (c *conversion) writeClock(seconds, nanos int64) {
	c.writePadded(seconds / 3600)
	c.writeByte(':')
	c.writePadded(seconds / 60 % 60)
	c.writeByte(':')
	c.writePadded(seconds % 60)
	c.writeFraction(nanos)
}

// writeFraction omits trailing zeros, so that a time has the same text in every unit.
func (c *conversion) writeFraction(nanos int64) {
	if nanos == 0 {
		return
	}
	point := len(c.out)
	c.writeInt(1e9 + nanos) // the leading 1 preserves the zeros after it
	c.out[point] = '.'
	c.out = bytes.TrimRight(c.out, "0")
}

// writePadded writes a number that is not negative with at least two digits.
func (c *conversion) writePadded(n int64) {
	if n >= 100 {
		c.writeInt(n)
		return
	}
	c.out = append(c.out, '0'+byte(n/10), '0'+byte(n%10))
}
