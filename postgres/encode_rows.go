package postgres

import (
	"encoding/binary"
	"fmt"
	"reflect"

	"github.com/jackc/pgx/v5/pgtype"
)

// maxMessage bounds the parameter bytes of one statement, well below the server's 1 GB limit.
const maxMessage = 256 << 20

// encoder converts rows to one binary array per column. One statement with array parameters is many times faster than
// one statement per row.
type encoder struct {
	types  *pgtype.Map
	fields []field
	buf    []byte // encoded rows; each value is a length (-1 for null) followed by its bytes
}

// append encodes the first n fields of row, an addressable struct or a slice, and nulls for the rest. It appends them to the buffer.
func (e *encoder) append(row reflect.Value, n int) (encoded []byte, err error) {
	start := len(e.buf)
	for i := range e.fields {
		at := len(e.buf)
		if e.buf = append(e.buf, 0xff, 0xff, 0xff, 0xff); i >= n { // null
			continue
		}
		f := &e.fields[i]
		value, err := f.encode(e.buf, e.types, f.in(row))
		if err != nil {
			return nil, fmt.Errorf("column %s: %w", f.column.Name, err)
		}
		if value != nil {
			e.buf = value
			binary.BigEndian.PutUint32(e.buf[at:], uint32(len(e.buf)-at-4))
		}
	}
	if len(e.buf) > maxMessage {
		return nil, fmt.Errorf("the encoded rows exceed %d MB, the limit for one SQL statement; "+
			"if a single row is that large, make it smaller in the sink's row function or the view's query", maxMessage>>20)
	}
	return e.buf[start:len(e.buf):len(e.buf)], nil
}

// encode appends the field's value to buf. It returns nil for NULL.
func (f *field) encode(buf []byte, types *pgtype.Map, value reflect.Value) ([]byte, error) {
	if f.byAddress {
		value = value.Addr()
	}
	t := &f.column.dataType
	if t.Category == arrayCategory && t.Element != nil {
		return appendArray(buf, types, t, value.Interface())
	}
	v, err := f.rule.apply(t, value.Interface())
	if err != nil {
		return nil, err
	}
	if f.text {
		return types.Encode(t.OID, pgtype.TextFormatCode, v, buf)
	}
	return types.Encode(t.OID, pgtype.BinaryFormatCode, v, buf)
}

// columns transposes the first n fields of the encoded rows into PostgreSQL arrays.
func (e *encoder) columns(rows [][]byte, n int) [][]byte {
	arrays := make([][]byte, n)
	at := make([]int32, len(rows)) // where each row's next value begins
	for i := range arrays {
		size := 20
		for r, row := range rows {
			size += valueSize(row[at[r]:])
		}
		array := appendArrayHeader(make([]byte, 0, size), e.fields[i].element(), len(rows))
		for r, row := range rows {
			value := row[at[r]:]
			value = value[:valueSize(value)]
			array = append(array, value...)
			at[r] += int32(len(value))
		}
		arrays[i] = array
	}
	return arrays
}

// appendArrayHeader appends the start of a one-dimensional array in binary format.
func appendArrayHeader(array []byte, element uint32, length int) []byte {
	array = binary.BigEndian.AppendUint32(array, 1) // dimensions
	array = binary.BigEndian.AppendUint32(array, 1) // there may be nulls
	array = binary.BigEndian.AppendUint32(array, element)
	array = binary.BigEndian.AppendUint32(array, uint32(length))
	return binary.BigEndian.AppendUint32(array, 1) // the first index
}

// valueSize returns the size of the first value in b, including its length prefix.
func valueSize(b []byte) int {
	return 4 + max(0, int(int32(binary.BigEndian.Uint32(b))))
}

// element returns the element type OID of the field's array parameter.
func (f *field) element() uint32 {
	if f.text {
		return pgtype.TextOID
	}
	return f.column.OID
}

// arrayTypes returns the type OIDs of the fields' array parameters.
func arrayTypes(fields []field) []uint32 {
	types := make([]uint32, len(fields))
	for i, f := range fields {
		if types[i] = f.column.Array; f.text {
			types[i] = pgtype.TextArrayOID
		}
	}
	return types
}

// sql returns the SQL expression for the value called name, with a cast if it is sent as text.
func (f *field) sql(name string) string {
	if f.text {
		return "CAST(" + name + " AS " + f.column.Type + ")"
	}
	return name
}
