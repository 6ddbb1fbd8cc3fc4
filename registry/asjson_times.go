package registry

import (
	"bytes"
	"time"

	"github.com/weirstream/weir/internal/data/connecttype"
)

// A timeWriter writes the date, time or duration for which an integer stands.
type timeWriter func(c *conversion, n int64)

// timeWriters has the temporal types by their Avro logical type.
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
}

// connectTimeWriter returns nil unless name is that of a temporal type of Kafka Connect.
func connectTimeWriter(name string) timeWriter {
	t := connecttype.Named(name)
	switch t.Kind {
	case connecttype.Date:
		return orInfinity(t, (*conversion).writeDate)
	case connecttype.Instant:
		return orInfinity(t, inUnit(t.Unit, (*conversion).writeInstant))
	case connecttype.LocalTimestamp:
		return orInfinity(t, inUnit(t.Unit, (*conversion).writeLocalTimestamp))
	case connecttype.TimeOfDay:
		return inUnit(t.Unit, (*conversion).writeTimeOfDay)
	case connecttype.Duration:
		return inUnit(t.Unit, (*conversion).writeDuration)
	}
	return nil
}

// inUnit splits a count of units into seconds and nanoseconds, which both have its sign.
func inUnit(unit time.Duration, write func(c *conversion, seconds, nanos int64)) timeWriter {
	perSecond := int64(time.Second / unit)
	return func(c *conversion, n int64) { write(c, n/perSecond, n%perSecond*int64(unit)) }
}

func orInfinity(t connecttype.Temporal, finite timeWriter) timeWriter {
	return func(c *conversion, n int64) {
		switch t.Infinity(n) {
		case 1:
			c.write(`"infinity"`)
		case -1:
			c.write(`"-infinity"`)
		default:
			finite(c, n)
		}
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
