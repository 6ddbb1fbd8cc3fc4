package registry

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/weirstream/weir/serde"
)

// Protobuf returns a serde compatible with Confluent's KafkaProtobufSerializer. T is a generated message type, such as
// *orderpb.Order, and the schema is the .proto file that defines it. Imported files, except google/protobuf/*, are
// registered as subjects named by their import paths.
//
// Decoding matches fields by number: unknown fields are preserved and missing fields are zero. It fails if the record
// holds a different message type than T.
func Protobuf[T proto.Message](r *Registry, opts ...SerdeOption) serde.Serde[T] {
	s := settingsOf(opts)
	f := &protobufFormat[T]{body: serde.Protobuf[T]()}
	var none T
	switch {
	case s.schema != "":
		f.invalid = errors.New("the Schema option is not supported for Protobuf; the schema comes from the generated message")
	case reflect.TypeFor[T]().Kind() != reflect.Pointer:
		f.invalid = errors.New("the type is not a generated Protobuf message")
	default:
		f.message = none.ProtoReflect().Descriptor()
	}
	return newSerde(r, s, func(resolvedSchema) format[T] { return f })
}

type protobufFormat[T proto.Message] struct {
	body    serde.Serde[T]
	message protoreflect.MessageDescriptor
	invalid error // set if T or the options are invalid
}

func (f *protobufFormat[T]) own() (w resolvedSchema, record string, err error) {
	w.Type = sr.TypeProtobuf
	if f.invalid != nil {
		return w, "", f.invalid
	}
	file := f.message.ParentFile()
	if w.Schema.Schema, err = textOf(file); err != nil {
		return w, "", err
	}
	w.imports = importsOf(file)
	err = imports(file, &w)
	return w, string(f.message.FullName()), err
}

func (f *protobufFormat[T]) mismatch(bool) error { return nil }

// imports adds the transitive imports of file to w's references.
func imports(file protoreflect.FileDescriptor, w *resolvedSchema) error {
	all := file.Imports()
	for i := range all.Len() {
		in := all.Get(i).FileDescriptor
		if isWellKnown(in.Path()) || slices.ContainsFunc(w.refs, func(n reference) bool { return n.name == in.Path() }) {
			continue
		}
		if err := imports(in, w); err != nil {
			return err
		}
		text, err := textOf(in)
		if err != nil {
			return err
		}
		w.refs = append(w.refs, reference{name: in.Path(), schema: text, imports: importsOf(in)})
	}
	return nil
}

// importsOf lists the direct imports of file, except well-known types.
func importsOf(file protoreflect.FileDescriptor) (names []string) {
	all := file.Imports()
	for i := range all.Len() {
		if path := all.Get(i).Path(); !isWellKnown(path) {
			names = append(names, path)
		}
	}
	return names
}

// isWellKnown reports whether path is a well-known type, which registries have built in.
func isWellKnown(path string) bool { return strings.HasPrefix(path, "google/protobuf/") }

// textOf returns a file's base64-encoded descriptor, which registries accept in place of source text.
func textOf(file protoreflect.FileDescriptor) (string, error) {
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(protodesc.ToFileDescriptorProto(file))
	return base64.StdEncoding.EncodeToString(data), err
}

// index returns the message's index path within its file, outermost message first.
func (f *protobufFormat[T]) index() (at []int) {
	for d := protoreflect.Descriptor(f.message); ; d = d.Parent() {
		m, ok := d.(protoreflect.MessageDescriptor)
		if !ok {
			return at
		}
		at = append([]int{m.Index()}, at...)
	}
}

func (f *protobufFormat[T]) append(dst []byte, v T) ([]byte, error) { return f.body.Append(dst, v) }

func (f *protobufFormat[T]) reader(w resolvedSchema, check typeCheck) (decoder[T], error) {
	if f.invalid != nil {
		return nil, f.invalid
	}
	file, err := parseProtobuf(w)
	if err != nil {
		return nil, err
	}
	name := string(f.message.FullName())
	var want [][]int
	for _, accepted := range append([]string{name}, check.aliases...) {
		// A message without a package also reads its namesake in a package, unless the topic has several types.
		relative, inPackage := strings.CutPrefix(accepted, file.GetPackage()+".")
		if at := find(file.GetMessageType(), relative); at != nil && (inPackage || file.GetPackage() == "" || check.onlyType != nil) {
			want = append(want, at)
		}
	}
	if want == nil {
		return nil, wrongTypef("the Protobuf schema has no message %s", name)
	}
	usual := encodeMessageIndex(want[0])
	return func(src []byte) (v T, err error) {
		if rest, ok := bytes.CutPrefix(src, usual); ok && len(want[0]) <= maxMessageIndexes {
			return f.body.Decode(rest)
		}
		var header sr.ConfluentHeader
		at, rest, err := header.DecodeIndex(src, maxMessageIndexes)
		switch {
		case err != nil:
			return v, fmt.Errorf("invalid message index in the record's Confluent Protobuf header: %w", err)
		case !slices.ContainsFunc(want, func(index []int) bool { return slices.Equal(at, index) }):
			return v, wrongTypef("wrong Protobuf message type: the record has message index %v, but %s has index %v", at, name, want[0])
		}
		return f.body.Decode(rest)
	}, nil
}

// encodeMessageIndex returns an index path as Confluent's serializers write it. Comparing these bytes saves an allocation.
func encodeMessageIndex(at []int) []byte {
	const magicAndID = 5
	header, _ := new(sr.ConfluentHeader).AppendEncode(nil, 0, at) // never fails
	return header[magicAndID:]
}

// find returns the index path of a message, given its package-relative name.
func find(in []*descriptorpb.DescriptorProto, name string) []int {
	outer, inner, nested := strings.Cut(name, ".")
	for i, m := range in {
		if m.GetName() != outer {
			continue
		}
		if !nested {
			return []int{i}
		}
		if at := find(m.GetNestedType(), inner); at != nil {
			return append([]int{i}, at...)
		}
	}
	return nil
}

// conflict implements format. Protobuf compatibility is left to the registry.
func (f *protobufFormat[T]) conflict(_, _ resolvedSchema) error { return nil }

// parseProtobuf reads a file: its source text, or its descriptor in base64. Its messages are in the order of their indexes.
func parseProtobuf(w resolvedSchema) (*descriptorpb.FileDescriptorProto, error) {
	if w.Type != sr.TypeProtobuf {
		return nil, wrongTypef("schema type is %v, not PROTOBUF", w.Type)
	}
	file, source, err := parseProtobufText(w.Schema.Schema)
	if source != nil {
		moveMapEntriesLast(file.MessageType)
	}
	return file, err
}

// parseProtobufText also returns the parser's result, which is nil for a descriptor.
func parseProtobufText(text string) (*descriptorpb.FileDescriptorProto, parser.Result, error) {
	if data, err := base64.StdEncoding.DecodeString(text); err == nil {
		file := &descriptorpb.FileDescriptorProto{}
		return file, nil, proto.Unmarshal(data, file)
	}
	errs := reporter.NewHandler(nil)
	tree, err := parser.Parse("schema.proto", strings.NewReader(text), errs)
	if err != nil {
		return nil, nil, err
	}
	source, err := parser.ResultFromAST(tree, false, errs)
	if err != nil {
		return nil, nil, err
	}
	return source.FileDescriptorProto(), source, nil
}
