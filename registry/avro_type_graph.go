package registry

import (
	"slices"
	"strings"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/internal/data/connecttype"
)

// An avroType is a node of an Avro schema whose references to named types are resolved. The graph may have cycles.
type avroType struct {
	node     *avro.SchemaNode
	kind     string // "record", "long", and so on
	name     string // full name of a record, enum or fixed
	logical  string // a logical type of the Avro specification, or empty
	unknown  string // a declared logical type that is invalid or not in the specification
	fields   []avroField
	element  *avroType // of an array or map
	branches []*avroType

	completed bool // node was made a valid decimal by completeDecimal
}

type avroField struct {
	*avro.SchemaField
	of *avroType
}

// equivalentLogicalType returns Avro's logical type for a type of Debezium, which declares its unit only in connect.name, or "".
func equivalentLogicalType(kind string, t connecttype.Temporal) string {
	prefix, ok := map[connecttype.Kind]string{
		connecttype.Date: "date", connecttype.TimeOfDay: "time-", connecttype.LocalTimestamp: "local-timestamp-",
	}[t.Kind]
	for logical, unit := range timeUnits {
		node := avro.SchemaNode{Type: kind, LogicalType: logical}
		if ok && unit == t.Unit && strings.HasPrefix(logical, prefix) && node.OkLogicalType() {
			return logical
		}
	}
	return ""
}

// temporal returns the temporal type that connect.name declares, if any.
func (t *avroType) temporal() connecttype.Temporal {
	name, _ := t.node.Props["connect.name"].(string)
	return connecttype.Named(name)
}

// unusableDecimal is the unknown logical type of a decimal without a valid scale.
const unusableDecimal = "decimal"

// typeGraph returns the root type of a schema.
func typeGraph(s *avro.Schema) *avroType {
	named := map[string]*avroType{}
	var link []func()
	var build func(into **avroType, n *avro.SchemaNode, namespace string)
	build = func(into **avroType, n *avro.SchemaNode, namespace string) {
		t := newAvroType(n)
		*into = t
		if t.name != "" {
			named[t.name] = t
			namespace, _ = splitName(t.name)
		}
		switch t.kind {
		case "record":
			t.fields = make([]avroField, len(n.Fields))
			for i := range n.Fields {
				t.fields[i].SchemaField = &n.Fields[i]
				build(&t.fields[i].of, &n.Fields[i].Type, namespace)
			}
		case "array":
			build(&t.element, n.Items, namespace)
		case "map":
			build(&t.element, n.Values, namespace)
		case "union":
			t.branches = make([]*avroType, len(n.Branches))
			for i := range n.Branches {
				build(&t.branches[i], &n.Branches[i], namespace)
			}
		case "null", "boolean", "int", "long", "float", "double", "bytes", "string", "enum", "fixed":
		default:
			link = append(link, func() {
				for _, name := range []string{strings.TrimPrefix(n.Type, "."), namespace + "." + n.Type} {
					if definition := named[name]; definition != nil {
						*into = definition
					}
				}
			})
		}
	}
	var root *avroType
	build(&root, s.Root(), "")
	for _, f := range link {
		f()
	}
	return root
}

func newAvroType(n *avro.SchemaNode) *avroType {
	t := &avroType{node: n, kind: n.Type}
	if t.kind == "error" {
		t.kind = "record"
	}
	if t.kind == "record" || t.kind == "enum" || t.kind == "fixed" {
		t.name = qualify(n.Namespace, n.Name)
	}
	connectName, _ := n.Props["connect.name"].(string)
	switch {
	case n.OkLogicalType():
		t.logical = n.LogicalType
	case declaresDecimal(n):
		if t.completed = completeDecimal(n); t.completed {
			t.logical = "decimal"
		} else {
			t.unknown = unusableDecimal
		}
	case n.LogicalType != "":
		t.unknown = n.LogicalType
	case strings.HasPrefix(connectName, connecttype.DebeziumTime):
		if t.logical = equivalentLogicalType(t.kind, t.temporal()); t.logical == "" {
			t.unknown = connectName
		}
	}
	return t
}

// String describes the type in error messages.
func (t *avroType) String() string {
	switch {
	case t.logical != "":
		return t.logical
	case t.name != "":
		return t.kind + " " + t.name
	}
	return t.kind
}

// leaf returns the schema of a type that contains no other types.
func (t *avroType) leaf() avro.SchemaNode {
	n := avro.SchemaNode{Type: t.kind, LogicalType: t.logical, Precision: t.node.Precision, Scale: t.node.Scale}
	if t.name != "" {
		n.Name, n.Aliases, n.Size = t.name, t.node.Aliases, t.node.Size
		n.Symbols, n.EnumDefault, n.HasEnumDefault = t.node.Symbols, t.node.EnumDefault, t.node.HasEnumDefault
	}
	return n
}

// accepts reports whether the named type t reads values of the named type w, by Avro's rules for names and aliases.
func (t *avroType) accepts(w *avroType) bool {
	_, own := splitName(t.name)
	_, other := splitName(w.name)
	return own == other || slices.Contains(t.node.Aliases, w.name) || slices.Contains(t.node.Aliases, other)
}

// fieldFor returns the field of the record t from which the reader's field f is read, or nil.
func (t *avroType) fieldFor(f avroField) *avroField {
	for _, name := range append([]string{f.Name}, f.Aliases...) {
		if i := slices.IndexFunc(t.fields, func(w avroField) bool { return w.Name == name }); i >= 0 {
			return &t.fields[i]
		}
	}
	return nil
}

func (t *avroType) isNull() bool { return t.kind == "null" }
