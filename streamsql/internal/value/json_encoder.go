package value

import (
	"math"
	"strconv"
	"strings"
)

// jsonbNull is the field of a jsonb column that has JSON's null. The tab tells it from NULL, and other readers of JSON ignore it.
const jsonbNull = "null\t"

// Encoder writes rows as JSON objects, in the forms of postgres/cdc. It is safe for concurrent use.
type Encoder struct {
	labels []string // the text before each value
}

// NewEncoder returns an encoder for rows with these columns.
func NewEncoder(columns []Column) *Encoder {
	e, separator := &Encoder{}, ""
	for _, column := range columns {
		e.labels = append(e.labels, separator+jsonLabel(column.Name))
		separator = ","
	}
	return e
}

func jsonLabel(name string) string { return string(appendJSONString(nil, name)) + ":" }

// Append appends r, which must have a value for each column.
func (e *Encoder) Append(dst []byte, r Row) []byte {
	dst = append(dst, '{')
	for i, label := range e.labels {
		if dst = append(dst, label...); r[i].kind == JSONB && r[i].s == "null" {
			dst = append(dst, jsonbNull...)
		} else {
			dst = appendJSON(dst, r[i])
		}
	}
	return append(dst, '}')
}

// MarshalJSON returns the row as an array.
func (r Row) MarshalJSON() ([]byte, error) {
	dst := []byte{'['}
	for i, v := range r {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendJSON(dst, v)
	}
	return append(dst, ']'), nil
}

// MarshalJSON returns the form that an Encoder writes.
func (v Value) MarshalJSON() ([]byte, error) { return appendJSON(nil, v), nil }

func appendJSON(dst []byte, v Value) []byte {
	switch {
	case v.kind == Text:
		return appendJSONString(dst, v.s)
	case v.isJSONString():
		return append(appendBare(append(dst, '"'), v), '"')
	}
	return appendBare(dst, v)
}

func (v Value) isJSONString() bool {
	switch v.kind {
	case Text, Date, Timestamp, TimestampTZ, Interval:
		return true
	case Numeric:
		return !v.IsFinite()
	case Double:
		return math.IsNaN(v.Float()) || math.IsInf(v.Float(), 0)
	}
	return false
}

// appendBare appends the JSON form without quoting.
func appendBare(dst []byte, v Value) []byte {
	switch v.kind {
	case Unknown:
		return append(dst, "null"...)
	case Bool:
		return strconv.AppendBool(dst, v.Bool())
	case Int, BigInt:
		return strconv.AppendInt(dst, v.n, 10)
	case Double:
		return appendDouble(dst, v.Float())
	case Numeric:
		return appendNumeric(dst, v)
	case Date, Timestamp, TimestampTZ:
		return appendTimestamp(dst, v, 'T', "Z")
	case Interval:
		months, days, micros := v.Interval()
		return appendISOInterval(dst, int64(months), int64(days), micros)
	}
	return append(dst, v.s...)
}

// The characters that have short escapes in JSON, and the letters of those escapes. postgres/cdc uses only the first four.
const (
	escapedBytes  = "\"\\\n\t\b\f\r/"
	escapeLetters = `"\ntbfr/`
)

func appendJSONString(dst []byte, s string) []byte { return appendQuoted(dst, s, escapedBytes[:4]) }

func appendJSONBString(dst []byte, s string) []byte { return appendQuoted(dst, s, escapedBytes) }

func appendQuoted(dst []byte, s, shortEscapes string) []byte {
	dst = append(dst, '"')
	for {
		n := plainPrefix(s)
		for n < len(s) && s[n] >= 0x80 {
			n++
		}
		if dst, s = append(dst, s[:n]...), s[n:]; s == "" {
			return append(dst, '"')
		}
		if n > 0 {
			continue
		}
		if i := strings.IndexByte(shortEscapes, s[0]); i >= 0 {
			dst = append(dst, '\\', escapeLetters[i])
		} else {
			dst = append(dst, '\\', 'u', '0', '0', '0'+s[0]>>4, "0123456789abcdef"[s[0]&15])
		}
		s = s[1:]
	}
}
