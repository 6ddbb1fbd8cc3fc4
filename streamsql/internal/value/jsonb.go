package value

import (
	"cmp"
	"slices"
	"strings"
)

// jsonbWriter rewrites JSON as PostgreSQL prints jsonb, which is how a Value holds it.
type jsonbWriter struct {
	scanner
	out  []byte
	trim bool // drop the zeros at the end of fractions
}

func parseJSONB(text string, trim bool) (Value, error) {
	w := jsonbWriter{scanner: scanner{src: text}, out: make([]byte, 0, len(text)+len(text)/4), trim: trim}
	w.value(0)
	if w.end(); w.err != nil {
		return Value{}, w.err
	}
	return Value{kind: JSONB, s: string(w.out)}, nil
}

// jsonbKey returns a text that is equal for equal values.
func (v Value) jsonbKey() string {
	if trimmed, err := parseJSONB(v.s, true); err == nil {
		return trimmed.s
	}
	return v.s
}

func (w *jsonbWriter) value(depth int) {
	switch w.peek() {
	case '"':
		w.out = appendJSONBString(w.out, w.unescape(w.rawString()))
	case '{':
		w.object(depth)
	case '[':
		w.out = append(w.out, '[')
		separator := ""
		for more := w.open(']', depth); more; more = w.next(']') {
			w.out, separator = append(w.out, separator...), ", "
			w.value(depth + 1)
		}
		w.out = append(w.out, ']')
	case 't', 'f', 'n':
		w.out = append(w.out, w.skip(depth)...)
	default:
		text, _, _ := w.number()
		if v, err := parseNumeric(text); err != nil {
			w.fail(err)
		} else if w.trim {
			w.out = appendTrimmedNumeric(w.out, v)
		} else {
			w.out = appendNumeric(w.out, v)
		}
	}
	if len(w.out) > MaxText {
		w.fail(ErrTextTooLong)
	}
}

// object sorts the fields by the length and then the bytes of their names. The last field of a name wins.
func (w *jsonbWriter) object(depth int) {
	type field struct {
		name     string
		from, to int
	}
	fields, start := make([]field, 0, 16), len(w.out)
	for more := w.open('}', depth); more; more = w.next('}') {
		name, from := w.unescape(w.label()), len(w.out)
		w.value(depth + 1)
		fields = append(fields, field{name, from - start, len(w.out) - start})
	}
	slices.SortFunc(fields, func(a, b field) int {
		return cmp.Or(len(a.name)-len(b.name), strings.Compare(a.name, b.name), b.from-a.from)
	})
	values := string(w.out[start:])
	w.out = append(w.out[:start], '{')
	for i, f := range slices.CompactFunc(fields, func(a, b field) bool { return a.name == b.name }) {
		if i > 0 {
			w.out = append(w.out, ", "...)
		}
		w.out = append(append(appendJSONBString(w.out, f.name), ": "...), values[f.from:f.to]...)
	}
	w.out = append(w.out, '}')
}

// Field returns a field of a jsonb object, or NULL.
func (v Value) Field(name string) Value {
	s := scanner{src: v.s}
	for more := s.peek() == '{' && s.open('}', 0); more; more = s.next('}') {
		if label, text := s.unescape(s.label()), s.skip(1); label == name {
			return Value{kind: JSONB, s: strings.Clone(text)}
		}
	}
	return Value{}
}

// Element returns an element of a jsonb array, or NULL. Negative indexes count from the end.
// As in PostgreSQL, a scalar acts as an array of itself.
func (v Value) Element(index int) Value {
	s := scanner{src: v.s}
	if first := s.peek(); first != '[' {
		if first != '{' && (index == 0 || index == -1) {
			return v
		}
		return Value{}
	}
	count := 0
	for more := s.open(']', 0); more; more = s.next(']') {
		if text := s.skip(1); count == index {
			return Value{kind: JSONB, s: strings.Clone(text)}
		}
		count++
	}
	if index < 0 && index+count >= 0 {
		return v.Element(index + count)
	}
	return Value{}
}

// Unquote converts a jsonb or NULL to text as ->> does: a string loses its quotes, and JSON's null becomes NULL.
func (v Value) Unquote() Value {
	if v.IsNull() || v.s == "null" {
		return Value{}
	}
	if s := (scanner{src: v.s}); s.peek() == '"' {
		return NewText(s.unescape(s.rawString()))
	}
	return NewText(v.s)
}
