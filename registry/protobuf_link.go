package registry

import (
	"fmt"
	"slices"

	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// linkProtobuf resolves the types of a schema and its imports. It is more lenient than a compiler, as registries are: custom
// options and services need no definitions, because they do not affect the encoding.
func linkProtobuf(w resolvedSchema) (protoreflect.FileDescriptor, error) {
	l := protobufLinker{refs: w.refs, started: map[string]bool{}}
	return l.link("(writer schema)", w.Schema.Schema)
}

type protobufLinker struct {
	refs    []reference
	files   protoregistry.Files
	started map[string]bool // by import path
}

func (l *protobufLinker) link(path, text string) (protoreflect.FileDescriptor, error) {
	file, source, err := parseProtobufText(text)
	if err == nil && source != nil {
		err = completeParsedFile(source)
	}
	if err != nil {
		return nil, err
	}
	file.Name, file.Service = &path, nil
	for _, imported := range file.Dependency {
		if err := l.load(imported); err != nil {
			return nil, fmt.Errorf("import %s: %w", imported, err)
		}
	}
	linked, err := protodesc.NewFile(file, &l.files)
	if err == nil && linked.Syntax() == protoreflect.Editions {
		// The feature message_encoding is applied only to fields that are already known to be messages.
		return protodesc.NewFile(protodesc.ToFileDescriptorProto(linked), &l.files)
	}
	return linked, err
}

// load adds an imported file to l.files. An unknown file counts as empty, which is an error only if a field needs one of its types.
func (l *protobufLinker) load(path string) error {
	if l.started[path] {
		return nil // in a cycle, linking reports the file as missing
	}
	l.started[path] = true
	if file, err := protoregistry.GlobalFiles.FindFileByPath(path); err == nil && isWellKnown(path) {
		return l.files.RegisterFile(file)
	}
	text := builtinProtobuf[path]
	if i := slices.IndexFunc(l.refs, func(r reference) bool { return r.name == path }); i >= 0 {
		text = l.refs[i].schema
	}
	file, err := l.link(path, text)
	if err != nil {
		return err
	}
	return l.files.RegisterFile(file)
}

// completeParsedFile applies the standard options of a file that was parsed from source text, and orders its messages by index.
func completeParsedFile(source parser.Result) error {
	moveMapEntriesLast(source.FileDescriptorProto().MessageType) // first, because an entry declared with the option keeps its index
	_, err := options.InterpretUnlinkedOptions(source)
	return err
}

// moveMapEntriesLast moves the messages that the parser generates for map fields, which Confluent's message indexes do not count.
func moveMapEntriesLast(messages []*descriptorpb.DescriptorProto) {
	var declared, generated []*descriptorpb.DescriptorProto
	for _, m := range messages {
		moveMapEntriesLast(m.NestedType)
		if m.GetOptions().GetMapEntry() {
			generated = append(generated, m)
		} else {
			declared = append(declared, m)
		}
	}
	copy(messages, append(declared, generated...))
}
