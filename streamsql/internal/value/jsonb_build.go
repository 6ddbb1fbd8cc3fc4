package value

import "errors"

// ToJSONB is to_jsonb, except that NULL becomes JSON's null.
func ToJSONB(v Value) (Value, error) { return parseJSONB(string(appendAsJSONB(nil, v)), false) }

// NewJSONB returns the jsonb for a text that is already in the form of Value.Text.
func NewJSONB(text string) Value { return Value{kind: JSONB, s: text} }

// BuildArray is jsonb_build_array.
func BuildArray(elements []Value) (Value, error) {
	out, separator := []byte{'['}, ""
	for _, v := range elements {
		out, separator = appendAsJSONB(append(out, separator...), v), ","
		if len(out) > MaxText {
			return Value{}, ErrTextTooLong
		}
	}
	return parseJSONB(string(append(out, ']')), false)
}

// BuildObject is jsonb_build_object, for alternating keys and values.
func BuildObject(pairs []Value) (Value, error) {
	out, separator := []byte{'{'}, ""
	for ; len(pairs) > 0; pairs, separator = pairs[2:], "," {
		if pairs[0].IsNull() {
			return Value{}, errors.New("a key of jsonb_build_object must not be null")
		}
		out = appendJSONBString(append(out, separator...), pairs[0].textInJSONB())
		out = appendAsJSONB(append(out, ':'), pairs[1])
		if len(out) > MaxText {
			return Value{}, ErrTextTooLong
		}
	}
	return parseJSONB(string(append(out, '}')), false)
}

// appendAsJSONB differs from appendJSON in PostgreSQL's forms of intervals and offsets.
func appendAsJSONB(dst []byte, v Value) []byte {
	if v.isJSONString() {
		return appendJSONBString(dst, v.textInJSONB())
	}
	return appendBare(dst, v)
}

func (v Value) textInJSONB() string {
	if v.kind == Timestamp || v.kind == TimestampTZ {
		return string(appendTimestamp(nil, v, 'T', "+00:00"))
	}
	return v.String()
}
