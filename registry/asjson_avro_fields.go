package registry

import (
	"slices"

	"github.com/weirstream/weir/internal/data/avrohooks"
)

// OnRecord implements avrohooks.Source.
func (s *asJSON) OnRecord(learn func(prefix string, fields []avrohooks.Field)) {
	f := s.reader.format.(asJSONFormat)
	f.learn = learn
	s.reader.format = f
}

// avroFields returns nil unless w is an Avro record that converts to an object, with one name for each field.
func avroFields(w resolvedSchema, latest latestRecords) (fields []avrohooks.Field) {
	schema, err := parseAvro(w)
	if err != nil {
		return nil
	}
	root, converters := typeGraph(schema), newAvroConverters(latest)
	if root.name == variableScaleDecimal {
		return nil
	}
	for _, f := range root.fields {
		t, null, convert := f.of, -1, converters.of(f.of)
		if len(t.branches) == 2 {
			null = slices.IndexFunc(t.branches, func(branch *avroType) bool { return branch.kind == "null" })
		}
		if null >= 0 {
			t = t.branches[1-null]
		}
		fields = append(fields, avrohooks.Field{Name: f.Name, Kind: simpleKind(t), Null: null, JSON: convert.decodeFirst})
	}
	for _, f := range latest.addedTo(root) {
		if f.from != "" {
			return nil
		}
		fields = append(fields, avrohooks.Field{Name: f.Name, Null: -1, JSON: avroDefault(f.avroField).decodeFirst})
	}
	return fields
}

var simpleKinds = map[[2]string]avrohooks.Kind{
	{"int"}: avrohooks.Int, {"long"}: avrohooks.Long, {"string"}: avrohooks.String,
	{"long", "timestamp-millis"}: avrohooks.Millis, {"long", "local-timestamp-millis"}: avrohooks.Millis,
	{"long", "timestamp-micros"}: avrohooks.Micros, {"long", "local-timestamp-micros"}: avrohooks.Micros,
}

func simpleKind(t *avroType) avrohooks.Kind {
	kind := simpleKinds[[2]string{t.kind, t.logical}]
	if kind == avrohooks.Other || t.node.Props["connect.name"] != nil {
		return avrohooks.Other
	}
	return kind
}
