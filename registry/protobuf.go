package registry

import (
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

// Protobuf returns a serde that writes the generated message T, as *orderpb.Order, as Confluent's KafkaProtobufSerializer does. Its
// schema is the file that defines it. Files that this one imports are registered too, as subjects of the names that they are
// imported by; those of google/protobuf/ every registry knows.
//
// Values are read by the numbers of their fields: those that T lacks are kept, those that the value lacks are zero. A value
// must be of the message that T is: its schema says which it is.
func Protobuf[T proto.Message](r *Registry, opts ...SerdeOption) serde.Serde[T] {
	s := settingsOf(opts)
	f := &protobufFormat[T]{body: serde.Protobuf[T]()}
	var none T
	switch {
	case s.schema != "":
		f.invalid = errors.New("the schema of a generated message is the file that it was generated from: leave Schema out")
	case reflect.TypeFor[T]().Kind() != reflect.Pointer:
		f.invalid = errors.New("it is no generated message")
	default:
		f.message = none.ProtoReflect().Descriptor()
	}
	return newSerde(r, f, s)
}

type protobufFormat[T proto.Message] struct {
	body    serde.Serde[T]
	message protoreflect.MessageDescriptor
	invalid error // why there is no schema
}

func (f *protobufFormat[T]) own() (w written, record string, err error) {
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

// imports adds the files that another imports to what it refers to.
func imports(file protoreflect.FileDescriptor, w *written) error {
	all := file.Imports()
	for i := range all.Len() {
		in := all.Get(i).FileDescriptor
		if isKnown(in.Path()) || slices.ContainsFunc(w.refers, func(n named) bool { return n.name == in.Path() }) {
			continue
		}
		if err := imports(in, w); err != nil {
			return err
		}
		text, err := textOf(in)
		if err != nil {
			return err
		}
		w.refers = append(w.refers, named{name: in.Path(), schema: text, imports: importsOf(in)})
	}
	return nil
}

// importsOf lists the files that one imports itself.
func importsOf(file protoreflect.FileDescriptor) (names []string) {
	all := file.Imports()
	for i := range all.Len() {
		if path := all.Get(i).Path(); !isKnown(path) {
			names = append(names, path)
		}
	}
	return names
}

// isKnown reports whether registries know a file by themselves.
func isKnown(path string) bool { return strings.HasPrefix(path, "google/protobuf/") }

// textOf is a file as Confluent's clients register it that have no source text: its descriptor in base64.
func textOf(file protoreflect.FileDescriptor) (string, error) {
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(protodesc.ToFileDescriptorProto(file))
	return base64.StdEncoding.EncodeToString(data), err
}

// index says where in its file the message is: the outermost message that holds it first.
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

func (f *protobufFormat[T]) reader(w written) (decoder[T], error) {
	if f.invalid != nil {
		return nil, f.invalid
	}
	file, err := parseProtobuf(w)
	if err != nil {
		return nil, err
	}
	name := string(f.message.FullName())
	want := find(file.GetMessageType(), strings.TrimPrefix(name, file.GetPackage()+"."))
	if want == nil {
		return nil, fmt.Errorf("it has no message %s", name)
	}
	return func(src []byte) (v T, err error) {
		var header sr.ConfluentHeader
		at, rest, err := header.DecodeIndex(src, maxMessageIndexes)
		switch {
		case err != nil:
			return v, fmt.Errorf("it does not say which message of its schema it is: %w", err)
		case !slices.Equal(at, want):
			return v, fmt.Errorf("it is message %v of its schema, and %s is %v", at, name, want)
		}
		return f.body.Decode(rest)
	}, nil
}

// find returns where a message is, by its name within the package.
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

// conflict implements format. The registry knows the rules for protocol buffers, and names what breaks them.
func (f *protobufFormat[T]) conflict(_, _ written) error { return nil }

// parseProtobuf reads a file: its source text, or its descriptor in base64.
func parseProtobuf(w written) (*descriptorpb.FileDescriptorProto, error) {
	if w.Type != sr.TypeProtobuf {
		return nil, fmt.Errorf("it is of type %v, not PROTOBUF", w.Type)
	}
	text := w.Schema.Schema
	if data, err := base64.StdEncoding.DecodeString(text); err == nil {
		file := &descriptorpb.FileDescriptorProto{}
		return file, proto.Unmarshal(data, file)
	}
	errs := reporter.NewHandler(nil)
	tree, err := parser.Parse("schema.proto", strings.NewReader(text), errs)
	if err != nil {
		return nil, err
	}
	file, err := parser.ResultFromAST(tree, false, errs)
	if err != nil {
		return nil, err
	}
	return file.FileDescriptorProto(), nil
}
