package serde

import (
	"errors"
	"fmt"
	"reflect"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Protobuf returns a serde for the protocol buffer message T, a pointer type such as *orderpb.Order. Unknown fields are
// preserved, and Decode fails if a number overflows its field. Map fields are sorted by key, so equal messages have
// equal bytes within one build of a program. Encoding a nil message is an error; emit a tombstone instead.
func Protobuf[T proto.Message]() Serde[T] { return (*typed[T])(newProtobuf(reflect.TypeFor[T]())) }

var messageType = reflect.TypeFor[proto.Message]()

// protobufSerdes maps message types to *untyped. A type has only one serde, because a topology takes two declarations of a topic for
// the same stream if their serdes are equal, and that decides whether a join of them stores its records once or twice.
var protobufSerdes sync.Map

func newProtobuf(t reflect.Type) *untyped {
	if s, ok := protobufSerdes.Load(t); ok {
		return s.(*untyped)
	}
	f := &protobufFormat{}
	if t.Kind() == reflect.Pointer {
		f.empty, _ = reflect.New(t.Elem()).Interface().(proto.Message)
	}
	if f.empty != nil {
		f.narrow = narrowFieldsOf(f.empty.ProtoReflect().Descriptor(), map[protoreflect.FullName]narrowFields{})
	}
	s, _ := protobufSerdes.LoadOrStore(t, newUntyped(t, f))
	return s.(*untyped)
}

type protobufFormat struct {
	empty  proto.Message // nil if the type is not a concrete message type
	narrow narrowFields
}

func (f *protobufFormat) Describe() string {
	if f.empty == nil {
		return "protobuf"
	}
	return "protobuf:" + string(f.empty.ProtoReflect().Descriptor().FullName())
}

func (f *protobufFormat) bind(variable reflect.Value) coder { return &protobufCoder{f, variable} }

type protobufCoder struct {
	format   *protobufFormat
	variable reflect.Value
}

var (
	errNilMessage = errors.New("the message is nil, which Protobuf cannot encode; to delete a key, forward a tombstone with " +
		"Stream.DeleteWhen or a processor's Context.Delete")
	writeProto = proto.MarshalOptions{Deterministic: true}
)

func (c *protobufCoder) append(dst []byte) ([]byte, error) {
	m, ok := c.variable.Interface().(proto.Message)
	if !ok || !m.ProtoReflect().IsValid() {
		return dst, fmt.Errorf("serde: cannot encode %v as protobuf: %w", c.variable.Type(), errNilMessage)
	}
	out, err := writeProto.MarshalAppend(dst, m)
	if err != nil {
		return dst, fmt.Errorf("serde: cannot encode %v as protobuf: %w", c.variable.Type(), err)
	}
	return out, nil
}

func (c *protobufCoder) decode(src []byte) (err error) {
	t := c.variable.Type()
	if c.format.empty == nil {
		return fmt.Errorf("serde: cannot decode protobuf as %v: a generated message type is required; "+
			"pass a pointer type such as *orderpb.Order to serde.Protobuf, not an interface type", t)
	}
	defer recoverDecode(&err, "protobuf", t, len(src))
	m := c.format.empty.ProtoReflect().New().Interface()
	if err := proto.Unmarshal(src, m); err != nil {
		return decodeError("protobuf", t, len(src), err)
	}
	if err := c.format.narrow.check(src); err != nil {
		return decodeError("protobuf", t, len(src), err)
	}
	c.variable.Set(reflect.ValueOf(m))
	return nil
}
