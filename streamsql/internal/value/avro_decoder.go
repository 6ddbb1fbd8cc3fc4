package value

import (
	"encoding/binary"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/data/avrohooks"
)

// maxFieldsJSON is below the size from which registry.AsJSON may reject a record.
const maxFieldsJSON = 512 << 10

// An AvroDecoder is a shortcut for converting a record to JSON and decoding that, which takes twice the CPU time. It declines every record
// that would cause an error. It is safe for concurrent use.
type AvroDecoder struct {
	rows   *Decoder
	fields []avroField
}

type avroField struct {
	avrohooks.Field
	column int // or -1
	to     Type
}

// directKinds has the kinds of columns that each kind of field fills without JSON.
var directKinds = map[avrohooks.Kind][]Kind{
	avrohooks.Int: {BigInt, Int}, avrohooks.Long: {BigInt, Int}, avrohooks.String: {Text},
	avrohooks.Millis: {Timestamp, TimestampTZ}, avrohooks.Micros: {Timestamp, TimestampTZ},
}

// ForAvro returns the decoder for one writer's schema, or nil if no field matches a column, or two match the same.
func (d *Decoder) ForAvro(fields []avrohooks.Field) *AvroDecoder {
	a, matched := &AvroDecoder{rows: d}, map[int]bool{}
	for _, field := range fields {
		f, name := avroField{Field: field, column: -1}, scanner{src: jsonLabel(field.Name)}
		switch i, ok := d.column(&name, 0); {
		case name.err != nil, ok && matched[i]:
			return nil
		case ok:
			f.column, f.to, matched[i] = i, d.columns[i].Type, true
		case f.Kind != avrohooks.Other:
			f.to.Kind = directKinds[f.Kind][0]
		}
		if !slices.Contains(directKinds[f.Kind], f.to.Kind) {
			f.Kind = avrohooks.Other
		}
		a.fields = append(a.fields, f)
	}
	if len(matched) == 0 {
		return nil
	}
	return a
}

// Decode returns the row of a record without its prefix, or nil if it declines.
func (a *AvroDecoder) Decode(src []byte) Row {
	row, r := make(Row, len(a.rows.columns)), avroReader{rest: src}
	for i := range a.fields {
		f := &a.fields[i]
		v, err := r.field(f)
		if err != nil || r.declined {
			return nil
		}
		if f.column >= 0 {
			row[f.column] = v
		}
	}
	if len(r.rest) > 0 || slices.ContainsFunc(a.rows.required, func(i int) bool { return row[i].IsNull() }) {
		return nil
	}
	return row
}

type avroReader struct {
	rest      []byte
	jsonBytes int
	declined  bool
}

func (r *avroReader) require(ok bool) bool {
	r.declined = r.declined || !ok
	return ok
}

func (r *avroReader) long() int64 {
	n, size := binary.Varint(r.rest)
	if r.require(size > 0) {
		r.rest = r.rest[size:]
	}
	return n
}

func (r *avroReader) field(f *avroField) (Value, error) {
	if f.Kind == avrohooks.Other {
		return r.throughJSON(f)
	}
	if f.Null >= 0 {
		branch := r.long()
		if branch == int64(f.Null) {
			return Value{}, nil
		}
		r.require(branch == int64(1-f.Null))
	}
	n := r.long()
	switch f.Kind {
	case avrohooks.String:
		if !r.require(n >= 0 && n <= int64(len(r.rest))) {
			return Value{}, nil
		}
		text := string(r.rest[:n])
		r.rest = r.rest[n:]
		return Parse(f.to, text)
	case avrohooks.Millis:
		micros, ok := Mul64(n, 1000)
		r.require(ok)
		return CheckedTimestamp(f.to.Kind, micros)
	case avrohooks.Micros:
		return CheckedTimestamp(f.to.Kind, n)
	}
	r.require(f.Kind == avrohooks.Long || n == int64(int32(n)))
	return CheckedInt(f.to.Kind, n)
}

func (r *avroReader) throughJSON(f *avroField) (v Value, err error) {
	json, rest, err := f.JSON(r.rest)
	if err != nil {
		return v, err
	}
	r.rest = rest
	r.jsonBytes += len(json)
	s := scanner{src: unsafe.String(unsafe.SliceData(json), len(json))}
	if f.column < 0 {
		s.skip(1)
	} else {
		v, err = s.typed(&f.to)
	}
	r.require(s.err == nil && r.jsonBytes <= maxFieldsJSON)
	r.require(json[0] == '"' || !v.hasOtherUnit())
	return v, err
}
