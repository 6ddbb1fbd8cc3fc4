package serde

import (
	"errors"
	"fmt"
	"reflect"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Protobuf returns a serde for the protocol buffer message T, a pointer type such as *orderpb.Order. Unknown fields are
// preserved, and Decode fails if a number overflows its field. Map fields are sorted by key, so equal messages have
// equal bytes within one build of a program. Encoding a nil message is an error; emit a tombstone instead.
func Protobuf[T proto.Message]() Serde[T] { return newProtobuf[T]() }

var messageType = reflect.TypeFor[proto.Message]()

// newProtobuf is Protobuf for a T that is only known to be a message at run time.
func newProtobuf[T any]() Serde[T] {
	s := &protobufSerde[T]{}
	if t := reflect.TypeFor[T](); t.Kind() == reflect.Pointer {
		s.empty, _ = reflect.New(t.Elem()).Interface().(proto.Message)
	}
	if s.empty != nil {
		s.narrow = narrowFieldsOf(s.empty.ProtoReflect().Descriptor(), map[protoreflect.FullName]narrowFields{})
	}
	return s
}

type protobufSerde[T any] struct {
	empty  proto.Message // nil if T is not a concrete message type
	narrow narrowFields
}

var (
	errNilMessage = errors.New("the message is nil; to delete a key, forward a tombstone")
	writeProto    = proto.MarshalOptions{Deterministic: true}
)

func (s *protobufSerde[T]) Append(dst []byte, v T) ([]byte, error) {
	m, ok := any(v).(proto.Message)
	if !ok || !m.ProtoReflect().IsValid() {
		return dst, fmt.Errorf("serde: cannot encode %v as protobuf: %w", reflect.TypeFor[T](), errNilMessage)
	}
	out, err := writeProto.MarshalAppend(dst, m)
	if err != nil {
		return dst, fmt.Errorf("serde: cannot encode %v as protobuf: %w", reflect.TypeFor[T](), err)
	}
	return out, nil
}

func (s *protobufSerde[T]) Decode(src []byte) (v T, err error) {
	if s.empty == nil {
		return v, fmt.Errorf("serde: cannot decode protobuf as %v: a generated message type is required", reflect.TypeFor[T]())
	}
	defer recoverDecode(&err, "protobuf", reflect.TypeFor[T](), len(src))
	m := s.empty.ProtoReflect().New().Interface()
	if err := proto.Unmarshal(src, m); err != nil {
		return v, decodeError("protobuf", reflect.TypeFor[T](), len(src), err)
	}
	if err := s.narrow.check(src); err != nil {
		return v, decodeError("protobuf", reflect.TypeFor[T](), len(src), err)
	}
	return m.(T), nil
}

func (s *protobufSerde[T]) Describe() string {
	if s.empty == nil {
		return "protobuf"
	}
	return "protobuf:" + string(s.empty.ProtoReflect().Descriptor().FullName())
}
