package load

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/describe"
)

// record makes a record of a row. Its timestamp is zero if no column has it: it is
// then the time at which it is written.
func (f *file) record(r row) (*kgo.Record, error) {
	f.fit.line, f.fit.changed = r.line, false
	record := &kgo.Record{Topic: f.topic.Name}
	encoding := f.topic.Value
	if r.wrong != nil {
		if encoding != "json" && encoding != "string" && encoding != "bytes" {
			return nil, r.wrong
		}
		record.Value = r.raw
		f.asItIs(r.line, r.wrong)
		f.missing++
		return record, nil
	}
	columns, _ := r.value.(object)
	if f.names == nil {
		f.names = columns.names()
	}
	if err := f.setKey(record, columns); err != nil {
		return nil, within(f.spec.Key, err)
	}
	if f.spec.Time != "" {
		v, ok := columns.find(f.spec.Time)
		if !ok {
			return nil, fmt.Errorf("there is no column %q, but %s", f.spec.Time, listing(columns.names()))
		}
		var err error
		if record.Timestamp, err = f.time(v); err != nil {
			return nil, within(f.spec.Time, err)
		}
	}
	if r.isRight {
		record.Value = r.raw
		return record, nil
	}
	shape := f.takes()
	if shape == nil && len(columns) > 0 && isCell(columns[0].value) {
		shape = anything
	}
	v, err := f.fit.fit(r.value, shape, "")
	if err != nil {
		var open *errOpen
		if errors.Is(err, errAgain) || errors.As(err, &open) || r.raw == nil {
			return nil, err
		}
		f.asItIs(r.line, err)
		v, f.fit.changed = r.value, false
	}
	raw := r.raw
	if f.fit.changed {
		raw = nil
	}
	record.Value, err = encode(encoding, v, raw, f.isPacked)
	var foreign errForeign
	if errors.As(err, &foreign) {
		err = fmt.Errorf("values: %w", err)
	}
	return record, err
}

// anything is an object of which nothing is known.
var anything = &describe.Shape{Kind: describe.Map}

// asItIs notes that a record is loaded that the job cannot read: what it does about
// it may be what one wants to see.
func (f *file) asItIs(line int, why error) {
	if f.odd++; f.odd == 1 {
		f.oddFirst = fmt.Errorf("line %d: %w", line, why)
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
		return nil // no key
	}
	encoding := f.topic.Key
	var err error
	if encoding == "json" || strings.HasPrefix(encoding, "msgpack") {
		var shape *describe.Shape
		if f.topic.Takes != nil {
			shape = f.topic.Takes.Key
		}
		if v, err = f.fit.fit(v, shape, f.spec.Key); err == nil {
			record.Key, err = encode(encoding, v, nil, f.isPacked)
		}
		return err
	}
	record.Key, err = scalar(encoding, text(v))
	var foreign errForeign
	if errors.As(err, &foreign) { // string and bytes, or a serde of the job's, which may read text
		record.Key, err = []byte(text(v)), nil
	}
	return err
}

func (f *file) time(v any) (time.Time, error) {
	switch v := v.(type) {
	case time.Time: // MessagePack's
		return v, nil
	case nil:
		return time.Time{}, errNoTime("")
	}
	return f.fit.clock("?time").parse(text(v), f.fit.line)
}
