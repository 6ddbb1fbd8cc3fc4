package value

import (
	"iter"
	"maps"
	"slices"
	"strings"
)

// JSONType returns the result of jsonb_typeof.
func (v Value) JSONType() string {
	switch v.s[0] {
	case '{':
		return "object"
	case '[':
		return "array"
	case '"':
		return "string"
	case 't', 'f':
		return "boolean"
	case 'n':
		return "null"
	}
	return "number"
}

// IsScalar reports whether a jsonb is neither an object nor an array.
func (v Value) IsScalar() bool { return v.s[0] != '{' && v.s[0] != '[' }

// Elements yields the elements of a jsonb array, and nothing for another jsonb. They share the memory of v.
func (v Value) Elements() iter.Seq[Value] {
	return func(yield func(Value) bool) {
		s := scanner{src: v.s}
		for more := s.peek() == '[' && s.open(']', 0); more; more = s.next(']') {
			if !yield(Value{kind: JSONB, s: s.skip(1)}) {
				return
			}
		}
	}
}

// Fields yields the fields of a jsonb object, and nothing for another jsonb. They share the memory of v.
func (v Value) Fields() iter.Seq2[string, Value] {
	return func(yield func(string, Value) bool) {
		s := scanner{src: v.s}
		for more := s.peek() == '{' && s.open('}', 0); more; more = s.next('}') {
			if name := s.unescape(s.label()); !yield(name, Value{kind: JSONB, s: s.skip(1)}) {
				return
			}
		}
	}
}

// Clone returns v in memory of its own, so that storing a part of a document does not retain the whole.
func (v Value) Clone() Value {
	v.s = strings.Clone(v.s)
	return v
}

// Contains is the operator @> of jsonb.
func (v Value) Contains(part Value) bool {
	if v.JSONType() == "array" && part.IsScalar() { // only at the top level
		part.s = "[" + part.s + "]"
	}
	return part.isWithin(v)
}

func (v Value) isWithin(whole Value) bool {
	switch kind := v.JSONType(); {
	case kind != whole.JSONType():
		return false
	case kind == "object":
		return v.fieldsAreWithin(whole)
	case kind == "array":
		return v.elementsAreWithin(whole)
	}
	return v.scalarKey() == whole.scalarKey()
}

func (v Value) scalarKey() string {
	if v.JSONType() == "number" {
		return v.jsonbKey()
	}
	return v.s
}

func (v Value) fieldsAreWithin(whole Value) bool {
	missing := maps.Collect(v.Fields())
	for name, field := range whole.Fields() {
		if wanted, ok := missing[name]; ok && wanted.isWithin(field) {
			delete(missing, name)
		}
	}
	return len(missing) == 0
}

func (v Value) elementsAreWithin(whole Value) bool {
	scalars, others := map[string]bool{}, []Value{} // those still missing
	for element := range v.Elements() {
		if element.IsScalar() {
			scalars[element.scalarKey()] = true
		} else {
			others = append(others, element)
		}
	}
	for element := range whole.Elements() {
		if element.IsScalar() {
			delete(scalars, element.scalarKey())
		} else {
			others = slices.DeleteFunc(others, func(wanted Value) bool { return wanted.isWithin(element) })
		}
	}
	return len(scalars)+len(others) == 0
}
