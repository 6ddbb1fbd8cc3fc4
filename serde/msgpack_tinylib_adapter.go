package serde

import (
	"fmt"
	"reflect"
	"sync"
)

// The encoding methods that tinylib/msgp generates.
type (
	msgMarshaler   interface{ MarshalMsg([]byte) ([]byte, error) }
	msgUnmarshaler interface{ UnmarshalMsg([]byte) ([]byte, error) }
)

var (
	msgMarshalerType   = reflect.TypeFor[msgMarshaler]()
	msgUnmarshalerType = reflect.TypeFor[msgUnmarshaler]()
)

// newMsgpSerde returns a serde that calls MarshalMsg and UnmarshalMsg, or nil if T lacks them.
func newMsgpSerde[T any]() Serde[T] {
	t := reflect.TypeFor[T]()
	if !hasMsgpMethods(t) {
		return nil
	}
	s := &msgpSerde[T]{typ: t, scan: writesContainer(t)}
	if t.Kind() == reflect.Pointer {
		s.elem = t.Elem()
	}
	s.slots.New = func() any { return new(T) }
	return s
}

// hasMsgpMethods reports whether t or *t declares MarshalMsg and UnmarshalMsg.
func hasMsgpMethods(t reflect.Type) bool {
	if t.Kind() == reflect.Interface {
		return false
	}
	p, elem := t, t
	if t.Kind() == reflect.Pointer {
		elem = t.Elem()
	} else {
		p = reflect.PointerTo(t)
	}
	return p.Implements(msgMarshalerType) && p.Implements(msgUnmarshalerType) &&
		!promoted(elem, marshalMsgOf) && !promoted(elem, unmarshalMsgOf)
}

type msgpSerde[T any] struct {
	typ   reflect.Type
	elem  reflect.Type // element type if T is a pointer, otherwise nil
	slots sync.Pool    // of *T, zero
	scan  bool         // input is validated before UnmarshalMsg sees it
}

// msgpackNil is the encoding of a nil pointer.
const msgpackNil = 0xc0

func (s *msgpSerde[T]) Append(dst []byte, v T) ([]byte, error) {
	var out []byte
	var err error
	if s.elem != nil {
		if reflect.ValueOf(v).IsNil() {
			return append(dst, msgpackNil), nil
		}
		out, err = any(v).(msgMarshaler).MarshalMsg(dst)
	} else {
		slot := s.slots.Get().(*T)
		*slot = v
		out, err = any(slot).(msgMarshaler).MarshalMsg(dst)
		s.release(slot)
	}
	if err != nil {
		return dst, fmt.Errorf("serde: cannot encode a value with method MarshalMsg of %v: %w", s.typ, err)
	}
	return out, nil
}

func (s *msgpSerde[T]) Decode(src []byte) (v T, err error) {
	defer recoverDecode(&err, "MessagePack", s.typ, len(src))
	if s.elem != nil {
		if len(src) == 1 && src[0] == msgpackNil {
			return v, nil
		}
		p := reflect.New(s.elem).Interface()
		if err := s.unmarshal(p.(msgUnmarshaler), src); err != nil {
			return v, err
		}
		return p.(T), nil
	}
	slot := s.slots.Get().(*T)
	defer s.release(slot)
	if err := s.unmarshal(any(slot).(msgUnmarshaler), src); err != nil {
		return v, err
	}
	return *slot, nil
}

func (s *msgpSerde[T]) unmarshal(u msgUnmarshaler, src []byte) error {
	if s.scan {
		check := scanner{src: src, ignoreExts: true}
		if err := check.values(1, 0); err != nil {
			return decodeError("MessagePack", s.typ, len(src), err)
		}
	}
	rest, err := u.UnmarshalMsg(src)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("UnmarshalMsg did not consume %d trailing bytes", len(rest))
	}
	if err != nil {
		return decodeError("MessagePack", s.typ, len(src), err)
	}
	return nil
}

func (s *msgpSerde[T]) release(slot *T) {
	var zero T
	*slot = zero
	s.slots.Put(slot)
}

func (s *msgpSerde[T]) Describe() string { return "msgpack-own" }
