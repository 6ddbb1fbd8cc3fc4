package cdc

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
)

// valueKind selects how the text form of a value becomes JSON.
type valueKind uint8

const (
	textValue valueKind = iota
	numberValue
	boolValue
	jsonValue
	byteaValue
	timestampValue
	arrayValue
	convertedValue
)

// valueType converts the values of one PostgreSQL type. It expects the text forms that sessionSettings select.
type valueType struct {
	kind      valueKind
	oid       uint32     // of the type, or of the base type of a domain
	modifier  int32      // that a domain gives its base type, or -1
	convert   converter  // of a convertedValue
	element   *valueType // of an array
	delimiter byte       // between its elements
}

var errMalformedValue = errors.New("the value that PostgreSQL sent is not valid text for the column's type; report a bug in " +
	"Weir, and to continue without a column that is not in the key, list it in Options.ExcludeColumns or CDC_EXCLUDE_COLUMNS")

// appendJSON appends a value, which is NULL if text is nil.
func (t *valueType) appendJSON(dst, text []byte) ([]byte, error) {
	if text == nil {
		return append(dst, "null"...), nil
	}
	switch t.kind {
	case numberValue:
		if n := len(text); n > 0 && text[n-1] >= '0' && text[n-1] <= '9' { // not NaN or Infinity
			return append(dst, text...), nil
		}
	case boolValue:
		if string(text) == "t" {
			return append(dst, "true"...), nil
		}
		return append(dst, "false"...), nil
	case jsonValue:
		return append(dst, text...), nil
	case byteaValue:
		dst, err := appendBase64(append(dst, '"'), text)
		return append(dst, '"'), err
	case timestampValue:
		return append(appendTimestamp(append(dst, '"'), text), '"'), nil
	case arrayValue:
		return t.appendArray(dst, text)
	case convertedValue:
		return t.convert(dst, text)
	}
	return appendString(dst, text), nil
}

// appendKey appends a value as the whole key of a record: like appendJSON, but strings are not quoted.
func (t *valueType) appendKey(dst, text []byte) ([]byte, error) {
	switch t.kind {
	case textValue, numberValue:
		return append(dst, text...), nil
	case byteaValue:
		return appendBase64(dst, text)
	case timestampValue:
		return appendTimestamp(dst, text), nil
	}
	return t.appendJSON(dst, text)
}

// needsEscape marks the bytes that cannot appear in a JSON string.
var needsEscape = func() (table [256]bool) {
	for c := range table {
		table[c] = c < ' ' || c == '"' || c == '\\'
	}
	return table
}()

// appendString appends text, which the server has validated as UTF-8, as a JSON string.
func appendString(dst, text []byte) []byte {
	const digits = "0123456789abcdef"
	dst = append(dst, '"')
	start := 0
	for i, c := range text {
		if !needsEscape[c] {
			continue
		}
		dst, start = append(dst, text[start:i]...), i+1
		switch c {
		case '"', '\\':
			dst = append(dst, '\\', c)
		case '\n':
			dst = append(dst, '\\', 'n')
		case '\t':
			dst = append(dst, '\\', 't')
		default:
			dst = append(dst, '\\', 'u', '0', '0', digits[c>>4], digits[c&15])
		}
	}
	return append(append(dst, text[start:]...), '"')
}

// appendBase64 converts the hex form of bytea.
func appendBase64(dst, text []byte) ([]byte, error) {
	digits, ok := bytes.CutPrefix(text, []byte(`\x`))
	if !ok {
		return dst, errMalformedValue
	}
	var raw [3 * 128]byte // a multiple of 3, so that only the last piece is padded
	for len(digits) > 0 {
		piece := digits[:min(len(digits), 2*len(raw))]
		n, err := hex.Decode(raw[:], piece)
		if err != nil {
			return dst, errMalformedValue
		}
		dst, digits = base64.StdEncoding.AppendEncode(dst, raw[:n]), digits[len(piece):]
	}
	return dst, nil
}

// appendTimestamp converts "2024-01-02 03:04:05.6+00" to "2024-01-02T03:04:05.6Z". A timestamp without a zone gets none. Infinity and
// the suffix " BC" stay as they are.
func appendTimestamp(dst, text []byte) []byte {
	date, clock, ok := bytes.Cut(text, []byte(" "))
	if !ok {
		return append(dst, text...)
	}
	clock, era, zoned := bytes.Cut(clock, []byte("+00"))
	dst = append(append(append(dst, date...), 'T'), clock...)
	if zoned {
		dst = append(append(dst, 'Z'), era...)
	}
	return dst
}

// appendArray converts an array such as {{1,NULL},{"a b",c}}. It drops explicit bounds, as in [0:1]={1,2}.
func (t *valueType) appendArray(dst, text []byte) (_ []byte, err error) {
	start := bytes.IndexByte(text, '{')
	if start < 0 {
		return dst, errMalformedValue
	}
	for rest := text[start:]; len(rest) > 0 && err == nil; {
		switch rest[0] {
		case '{':
			dst, rest = append(dst, '['), rest[1:]
		case '}':
			dst, rest = append(dst, ']'), rest[1:]
		case t.delimiter:
			dst, rest = append(dst, ','), rest[1:]
		default:
			var element []byte
			if element, rest = cutElement(rest, t.delimiter); len(rest) == 0 {
				return dst, errMalformedValue
			}
			dst, err = t.element.appendJSON(dst, element)
		}
	}
	return dst, err
}

// cutElement returns the array element at the start of text without quotes and escapes, or nil for NULL.
func cutElement(text []byte, delimiter byte) (element, rest []byte) {
	if text[0] != '"' {
		end := 0
		for end < len(text) && text[end] != delimiter && text[end] != '}' {
			end++
		}
		if string(text[:end]) == "NULL" {
			return nil, text[end:]
		}
		return text[:end], text[end:]
	}
	if end := 1 + bytes.IndexAny(text[1:], `"\`); end > 0 && text[end] == '"' {
		return text[1:end], text[end+1:]
	}
	for i := 1; i < len(text); i++ {
		if text[i] == '"' {
			return element, text[i+1:]
		}
		if text[i] == '\\' && i+1 < len(text) {
			i++
		}
		element = append(element, text[i])
	}
	return nil, nil
}
