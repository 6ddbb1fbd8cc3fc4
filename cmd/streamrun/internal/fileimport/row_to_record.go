package fileimport

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/describe"
)

// record converts a row to a Kafka record. The producer replaces a timestamp that is zero.
func (f *file) record(r row) (*kgo.Record, error) {
	f.coercer.line, f.coercer.changed = r.line, false
	record := &kgo.Record{Topic: f.topic.Name, Timestamp: f.spec.DefaultTime}
	encoding := f.topic.Value
	if r.parseErr != nil {
		if encoding != "json" && encoding != "string" && encoding != "bytes" {
			return nil, r.parseErr
		}
		record.Value = r.raw
		f.countInvalid(r.line, r.parseErr)
		f.missing++
		return record, nil
	}
	columns, _ := r.value.(object)
	if f.names == nil {
		f.names = columns.names()
	}
	if err := f.setKey(record, columns); err != nil {
		return nil, columnError(f.spec.Key, err)
	}
	if f.spec.Time != "" {
		v, ok := columns.find(f.spec.Time)
		if !ok {
			return nil, fmt.Errorf("column %q not found; available columns: %s", f.spec.Time, formatNames(columns.names()))
		}
		var err error
		if record.Timestamp, err = f.time(v); err != nil {
			return nil, columnError(f.spec.Time, err)
		}
	}
	if f.declared() != nil && columns != nil {
		return record, f.completeDeclared(record, r, columns)
	}
	if r.passThrough {
		record.Value = r.raw
		return record, nil
	}
	shape := f.valueShape()
	if shape == nil && len(columns) > 0 && isCell(columns[0].value) {
		shape = anyObject
	}
	v, err := f.coercer.coerce(r.value, shape, "")
	if err != nil {
		var ambiguity *ambiguityError
		if errors.Is(err, errRescan) || errors.As(err, &ambiguity) || r.raw == nil {
			return nil, err
		}
		f.countInvalid(r.line, err)
		v, f.coercer.changed = r.value, false
	}
	raw := r.raw
	if f.coercer.changed {
		raw = nil
	}
	record.Value, err = encode(encoding, v, raw, f.isMsgpack)
	var encodingErr unsupportedEncodingError
	if errors.As(err, &encodingErr) {
		err = fmt.Errorf("record value: %w", err)
	}
	return record, err
}

// anyObject is the shape of an object with unknown fields.
var anyObject = &describe.Shape{Kind: describe.Map}

// countInvalid counts a record that the job cannot decode. Such records are loaded anyway, so that users can test the
// job's error handling.
func (f *file) countInvalid(line int, why error) {
	if f.invalid++; f.invalid == 1 {
		f.firstInvalid = fmt.Errorf("line %d: %w", line, why)
	}
}

func (f *file) setKey(record *kgo.Record, columns object) error {
	if f.spec.Key == "" {
		return nil
	}
	v, ok := columns.find(f.spec.Key)
	if !ok {
		f.missing++
		return nil
	}
	if v == nil {
		return nil // null key
	}
	encoding := f.topic.Key
	var err error
	if encoding == "json" || strings.HasPrefix(encoding, "msgpack") {
		var shape *describe.Shape
		if f.topic.Takes != nil {
			shape = f.topic.Takes.Key
		}
		if v, err = f.coercer.coerce(v, shape, f.spec.Key); err == nil {
			record.Key, err = encode(encoding, v, nil, f.isMsgpack)
		}
		return err
	}
	record.Key, err = encodeScalar(encoding, formatValue(v))
	var encodingErr unsupportedEncodingError
	if errors.As(err, &encodingErr) { // string, bytes, or a custom serde that may accept text
		record.Key, err = []byte(formatValue(v)), nil
	}
	return err
}

func (f *file) time(v any) (time.Time, error) {
	switch v := v.(type) {
	case time.Time: // MessagePack timestamp
		return v, nil
	case nil:
		return time.Time{}, invalidTimeError("")
	}
	return f.coercer.timeParser(recordTime).parse(formatValue(v), f.coercer.line)
}
