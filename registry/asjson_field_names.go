package registry

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// OnLatest implements avrohooks.Source.
func (s *asJSON) OnLatest(inside string, check func(names []string) error) {
	f := s.reader.format.(asJSONFormat)
	f.latest = new(atomic.Pointer[latestRecords])
	f.latest.Store(new(latestRecords))
	f.learnLatest = func(w resolvedSchema) error {
		if w.Type == sr.TypeAvro {
			schema, err := parseAvro(w)
			if err != nil {
				return err
			}
			records := new(latestRecords)
			records.add(typeGraph(schema))
			f.latest.Store(records)
		}
		if names := fieldNames[w.Type](w, inside); len(names) > 0 {
			return check(names)
		}
		return nil
	}
	s.reader.format = f
}

// fieldNames has functions that list the fields of a schema's record, or those of its field inside, unless that is empty. They return
// none if they cannot tell.
var fieldNames = map[sr.SchemaType]func(w resolvedSchema, inside string) []string{
	sr.TypeAvro: avroFieldNames, sr.TypeProtobuf: protobufFieldNames, sr.TypeJSON: jsonFieldNames,
}

func avroFieldNames(w resolvedSchema, inside string) []string {
	schema, err := parseAvro(w)
	if err != nil {
		return nil
	}
	var namesIn func(t *avroType, inside string) []string
	namesIn = func(t *avroType, inside string) (names []string) {
		for _, branch := range t.branches {
			names = append(names, namesIn(branch, inside)...)
		}
		for _, f := range t.fields {
			if inside == "" {
				names = append(names, f.Name)
			} else if f.Name == inside {
				names = append(names, namesIn(f.of, "")...)
			}
		}
		return names
	}
	return namesIn(typeGraph(schema), inside)
}

// protobufFieldNames covers all messages of the file, because only a record says which one it has.
func protobufFieldNames(w resolvedSchema, inside string) []string {
	file, err := linkProtobuf(w)
	if err != nil {
		return nil
	}
	var names []string
	var add func(messages protoreflect.MessageDescriptors)
	add = func(messages protoreflect.MessageDescriptors) {
		for i := range messages.Len() {
			message := messages.Get(i)
			add(message.Messages())
			if inside != "" {
				field := message.Fields().ByName(protoreflect.Name(inside))
				if field == nil || field.Message() == nil {
					continue
				}
				message = field.Message()
			}
			for k := range message.Fields().Len() {
				names = append(names, string(message.Fields().Get(k).Name()))
			}
		}
	}
	add(file.Messages())
	return names
}

func jsonFieldNames(w resolvedSchema, inside string) []string {
	schema, err := compileJSON(w)
	if err != nil {
		return nil
	}
	if schema, _ = unwrapSchema(schema); schema != nil && inside != "" {
		schema, _ = unwrapSchema(schema.Properties[inside])
	}
	if schema == nil || schema.Ref != nil || len(schema.AllOf)+len(schema.AnyOf)+len(schema.OneOf)+len(schema.PatternProperties) > 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(schema.Properties))
}
