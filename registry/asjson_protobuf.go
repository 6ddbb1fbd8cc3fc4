package registry

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

// newProtobufConverter does not use protojson, whose text varies between builds on purpose, so that it cannot serve as a key. That
// package also quotes 64-bit integers, and knows neither decimals nor dates.
func newProtobufConverter(w resolvedSchema) (converter, error) {
	file, err := linkProtobuf(w)
	if err != nil {
		return nil, err
	}
	for file.Messages().Len() == 0 && file.Imports().Len() == 1 && file.Imports().Get(0).IsPublic {
		file = file.Imports().Get(0).FileDescriptor // a file that only re-exports another has its message indexes
	}
	return func(c *conversion) {
		at, payload, err := new(sr.ConfluentHeader).DecodeIndex(c.read(int64(len(c.in))), maxMessageIndexes)
		if err != nil {
			c.failf("invalid message index in the record's Confluent Protobuf header: %w", err)
			return
		}
		descriptor := messageAt(file, at)
		if descriptor == nil {
			c.failf("the Protobuf schema has no message with index %v", at)
			return
		}
		message := dynamicpb.NewMessage(descriptor)
		if err := unmarshalDynamic(payload, message); err != nil {
			c.failf("message %s: %w", descriptor.FullName(), err)
			return
		}
		protobufWriter{c}.message(message)
	}, nil
}

// The empty resolver makes the result independent of the extensions that are linked into the program.
var dynamicOptions = proto.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: maxJSONDepth, Resolver: new(protoregistry.Types)}

func unmarshalDynamic(payload []byte, into *dynamicpb.Message) (err error) {
	defer func() {
		if r := recover(); r != nil { // the library panics if a map entry repeats its key with another wire type
			err = fmt.Errorf("invalid Protobuf payload: %v", r)
		}
	}()
	return dynamicOptions.Unmarshal(payload, into)
}

// messageAt returns the message with an index path, or nil.
func messageAt(file protoreflect.FileDescriptor, at []int) (message protoreflect.MessageDescriptor) {
	in := file.Messages()
	for _, i := range at {
		if i < 0 || i >= in.Len() || in.Get(i).IsMapEntry() {
			return nil
		}
		message = in.Get(i)
		in = message.Messages()
	}
	return message
}

// A protobufWriter writes decoded messages to a conversion.
type protobufWriter struct{ *conversion }

func (c protobufWriter) message(m protoreflect.Message) {
	if c.wellKnown(m) || !c.open('{') {
		return
	}
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if f.HasPresence() && !m.Has(f) {
			continue
		}
		c.writeString([]byte(f.Name()))
		c.writeByte(':')
		c.field(f, m.Get(f))
		if !c.ok() {
			c.failedIn(string(f.Name()))
			return
		}
		c.writeByte(',')
	}
	c.close('}')
}

func (c protobufWriter) field(f protoreflect.FieldDescriptor, v protoreflect.Value) {
	switch {
	case f.IsMap():
		c.entries(f.MapValue(), v.Map())
	case f.IsList():
		c.list(f, v.List())
	default:
		c.singular(f, v)
	}
}

func (c protobufWriter) list(f protoreflect.FieldDescriptor, list protoreflect.List) {
	if !c.open('[') {
		return
	}
	for i := 0; i < list.Len() && c.ok(); i++ {
		c.singular(f, list.Get(i))
		c.writeByte(',')
	}
	c.close(']')
}

// entries sorts a map, so that a record always has the same text.
func (c protobufWriter) entries(value protoreflect.FieldDescriptor, m protoreflect.Map) {
	if !c.open('{') {
		return
	}
	type entry struct {
		key   string
		value protoreflect.Value
	}
	all := make([]entry, 0, m.Len())
	for k, v := range m.Range {
		all = append(all, entry{k.String(), v})
	}
	slices.SortFunc(all, func(a, b entry) int { return strings.Compare(a.key, b.key) })
	for i := 0; i < len(all) && c.ok(); i++ {
		c.writeString([]byte(all[i].key))
		c.writeByte(':')
		c.singular(value, all[i].value)
		c.writeByte(',')
	}
	c.close('}')
}

func (c protobufWriter) singular(f protoreflect.FieldDescriptor, v protoreflect.Value) {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		c.message(v.Message())
	case protoreflect.EnumKind:
		c.enum(f.Enum(), v.Enum())
	case protoreflect.BoolKind:
		c.out = strconv.AppendBool(c.out, v.Bool())
	case protoreflect.StringKind:
		c.writeString([]byte(v.String()))
	case protoreflect.BytesKind:
		c.writeBase64(v.Bytes())
	case protoreflect.FloatKind:
		c.writeFloat(v.Float(), 32)
	case protoreflect.DoubleKind:
		c.writeFloat(v.Float(), 64)
	case protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.Fixed32Kind, protoreflect.Fixed64Kind:
		c.out = strconv.AppendUint(c.out, v.Uint(), 10)
	default:
		c.writeInt(v.Int())
	}
}

func (c protobufWriter) enum(enum protoreflect.EnumDescriptor, n protoreflect.EnumNumber) {
	switch symbol := enum.Values().ByNumber(n); {
	case enum.FullName() == "google.protobuf.NullValue":
		c.write("null")
	case symbol == nil:
		c.writeInt(int64(n))
	default:
		c.writeString([]byte(symbol.Name()))
	}
}
