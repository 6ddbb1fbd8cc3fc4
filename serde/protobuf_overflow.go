package serde

import (
	"math"
	"reflect"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Protobuf uses the same varint encoding for 32-bit and 64-bit integers. If a value is too large, for example after the
// producer changed a field to int64, the decoder silently keeps the low 32 bits. This file detects that in a second
// pass.

// narrowFields holds, by field number, the fields of a message that are or contain 32-bit varints.
type narrowFields map[protowire.Number]*narrowField

type narrowField struct {
	desc   protoreflect.FieldDescriptor
	nested narrowFields // set for message fields
}

// narrowFieldsOf returns the 32-bit varint fields of m and its nested messages, or nil if there are none. visited
// handles recursive messages.
func narrowFieldsOf(m protoreflect.MessageDescriptor, visited map[protoreflect.FullName]narrowFields) narrowFields {
	if n, ok := visited[m.FullName()]; ok {
		return n
	}
	n := narrowFields{}
	visited[m.FullName()] = n
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		switch f.Kind() {
		case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Uint32Kind, protoreflect.EnumKind:
			n[f.Number()] = &narrowField{desc: f}
		case protoreflect.MessageKind:
			if in := narrowFieldsOf(f.Message(), visited); in != nil {
				n[f.Number()] = &narrowField{f, in}
			}
		}
	}
	if len(n) == 0 {
		visited[m.FullName()] = nil
		return nil
	}
	return n
}

// check returns an error for the first number that overflows its field. b must already have been decoded successfully.
func (n narrowFields) check(b []byte) error {
	for len(b) > 0 && n != nil {
		number, typ, size := protowire.ConsumeTag(b)
		if size < 0 {
			return nil
		}
		b = b[size:]
		if size = protowire.ConsumeFieldValue(number, typ, b); size < 0 {
			return nil
		}
		if f := n[number]; f != nil {
			if err := f.check(typ, b[:size]); err != nil {
				return prependPath("."+string(f.desc.Name()), err)
			}
		}
		b = b[size:]
	}
	return nil
}

func (f *narrowField) check(typ protowire.Type, b []byte) error {
	switch {
	case typ == protowire.VarintType && f.nested == nil:
		v, _ := protowire.ConsumeVarint(b)
		return f.fits(v)
	case typ != protowire.BytesType:
		return nil
	}
	b, _ = protowire.ConsumeBytes(b)
	if f.nested != nil {
		return f.nested.check(b)
	}
	for len(b) > 0 { // packed
		v, size := protowire.ConsumeVarint(b)
		if size < 0 {
			return nil
		}
		if err := f.fits(v); err != nil {
			return err
		}
		b = b[size:]
	}
	return nil
}

func (f *narrowField) fits(v uint64) error {
	if f.desc.Kind() == protoreflect.Uint32Kind {
		if v > math.MaxUint32 {
			return &overflowError{value: v, typ: reflect.TypeFor[uint32]()}
		}
		return nil
	}
	n := int64(v)
	if f.desc.Kind() == protoreflect.Sint32Kind {
		n = protowire.DecodeZigZag(v)
	}
	if n != int64(int32(n)) {
		return &overflowError{value: n, typ: reflect.TypeFor[int32]()}
	}
	return nil
}
