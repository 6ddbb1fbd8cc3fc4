package registry

import (
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// maxProtobufSeconds is the range of a Duration, 10,000 years. It also covers that of a Timestamp.
const maxProtobufSeconds = 315_576_000_000

var (
	secondsAndNanos  = []protoreflect.Kind{protoreflect.Int64Kind, protoreflect.Int32Kind}
	dateKinds        = []protoreflect.Kind{protoreflect.Int32Kind, protoreflect.Int32Kind, protoreflect.Int32Kind}
	timeOfDayKinds   = []protoreflect.Kind{protoreflect.Int32Kind, protoreflect.Int32Kind, protoreflect.Int32Kind, protoreflect.Int32Kind}
	decimalKinds     = []protoreflect.Kind{protoreflect.BytesKind, protoreflect.Uint32Kind, protoreflect.Int32Kind}
	scaleAndUnscaled = []protoreflect.Kind{protoreflect.Int32Kind, protoreflect.BytesKind}
)

// wrapperMessages are written as their only field.
var wrapperMessages = map[protoreflect.FullName]bool{
	"google.protobuf.BoolValue": true, "google.protobuf.StringValue": true, "google.protobuf.BytesValue": true,
	"google.protobuf.Int32Value": true, "google.protobuf.Int64Value": true, "google.protobuf.UInt32Value": true,
	"google.protobuf.UInt64Value": true, "google.protobuf.FloatValue": true, "google.protobuf.DoubleValue": true,
	"google.protobuf.Struct": true, "google.protobuf.ListValue": true, "google.type.Decimal": true,
}

// wellKnown writes m if it stands for a single value, and reports whether it does. It also checks the fields, because a schema may
// define these names differently.
func (c protobufWriter) wellKnown(m protoreflect.Message) bool {
	d := m.Descriptor()
	fields := d.Fields()
	get := func(i int) protoreflect.Value { return m.Get(fields.Get(i)) }
	switch name := d.FullName(); {
	case fields.Len() == 1 && wrapperMessages[name] && !fields.Get(0).HasPresence():
		c.field(fields.Get(0), get(0))
	case name == "google.protobuf.Value" && d.Oneofs().Len() == 1:
		if f := m.WhichOneof(d.Oneofs().Get(0)); f != nil {
			c.singular(f, m.Get(f))
		} else {
			c.write("null")
		}
	case name == "google.protobuf.Timestamp" && hasKinds(fields, secondsAndNanos):
		c.timestamp(get(0).Int(), get(1).Int())
	case name == "google.protobuf.Duration" && hasKinds(fields, secondsAndNanos):
		c.duration(get(0).Int(), get(1).Int())
	case name == "google.type.Date" && hasKinds(fields, dateKinds):
		return c.date(int(get(0).Int()), time.Month(get(1).Int()), int(get(2).Int()))
	case name == "google.type.TimeOfDay" && hasKinds(fields, timeOfDayKinds):
		c.timeOfDay(get(0).Int(), get(1).Int(), get(2).Int(), get(3).Int())
	case name == "confluent.type.Decimal" && hasKinds(fields, decimalKinds):
		c.writeDecimal(get(0).Bytes(), get(2).Int())
	case d.Name() == "VariableScaleDecimal" && hasKinds(fields, scaleAndUnscaled): // Confluent's converter drops Debezium's package
		c.writeDecimal(get(1).Bytes(), get(0).Int())
	default:
		return false
	}
	return true
}

// hasKinds reports whether the fields are singular, are numbered from 1, and have exactly these kinds.
func hasKinds(fields protoreflect.FieldDescriptors, kinds []protoreflect.Kind) bool {
	if fields.Len() != len(kinds) {
		return false
	}
	for i, kind := range kinds {
		if f := fields.Get(i); f.Kind() != kind || f.IsList() || int(f.Number()) != i+1 {
			return false
		}
	}
	return true
}

func inProtobufRange(seconds, nanos int64) bool {
	return seconds >= -maxProtobufSeconds && seconds <= maxProtobufSeconds && nanos > -1e9 && nanos < 1e9
}

func (c protobufWriter) timestamp(seconds, nanos int64) {
	if !inProtobufRange(seconds, nanos) {
		c.failf("invalid Timestamp of %d seconds and %d nanoseconds", seconds, nanos)
		return
	}
	c.writeInstant(seconds, nanos)
}

func (c protobufWriter) duration(seconds, nanos int64) {
	mixedSigns := min(seconds, nanos) < 0 && max(seconds, nanos) > 0
	if mixedSigns || !inProtobufRange(seconds, nanos) {
		c.failf("invalid Duration of %d seconds and %d nanoseconds", seconds, nanos)
		return
	}
	c.writeDuration(seconds, nanos)
}

// date returns false unless the parts name one day. The type also allows partial dates, such as a birthday without a year.
func (c protobufWriter) date(year int, month time.Month, day int) bool {
	t := time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
	if year < 1 || t.Month() != month || t.Day() != day {
		return false
	}
	c.write(c.startDate(t))
	return true
}

func (c protobufWriter) timeOfDay(hours, minutes, seconds, nanos int64) {
	if min(hours, minutes, seconds, nanos) < 0 || hours > 24 || minutes > 59 || seconds > 60 || nanos >= 1e9 {
		c.failf("invalid TimeOfDay %d:%d:%d with %d nanoseconds", hours, minutes, seconds, nanos)
		return
	}
	c.writeTimeOfDay(hours*3600+minutes*60+seconds, nanos)
}
