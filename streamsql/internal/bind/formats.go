package bind

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

func choiceOption[T ~string](to *T, choices ...T) func(string) error {
	return func(text string) error {
		*to = T(text)
		if slices.Contains(choices, *to) {
			return nil
		}
		var quoted []string
		for _, c := range choices {
			quoted = append(quoted, "'"+string(c)+"'")
		}
		return fmt.Errorf("use %s", strings.Join(quoted, " or "))
	}
}

func addEncodingOptions(known setters, e *plan.Encoding) {
	known["format"] = choiceOption(&e.Format, plan.JSON, plan.Text, plan.Avro, plan.Protobuf, plan.JSONSchema)
	known["key_format"] = choiceOption(&e.KeyFormat, plan.Text, plan.Integer, plan.Avro, plan.Protobuf, plan.JSONSchema)
	known["envelope"] = choiceOption(&e.Envelope, plan.Debezium)
	known["decimals"] = choiceOption(&e.Decimals, plan.PreciseDecimals, plan.StringDecimals)
}

// completeEncoding applies the defaults of a table's formats, and checks them against its columns.
func completeEncoding(t *plan.Table) error {
	name, hasEnvelope := t.Owner.Name, t.Envelope != ""
	if hasEnvelope && t.Format.UsesRegistry() { // connectors usually have one converter for both
		t.KeyFormat = cmp.Or(t.KeyFormat, t.Format)
	}
	t.Format, t.KeyFormat = cmp.Or(t.Format, plan.JSON), cmp.Or(t.KeyFormat, plan.Text)
	ordinary := slices.DeleteFunc(slices.Clone(t.Columns), func(c value.Column) bool { return c.Generated })
	switch {
	case hasEnvelope && t.Format == plan.Text:
		return t.At.Errorf("the option envelope reads change events, which have fields, but format = 'text' has no fields; use 'json', " +
			"'avro', 'protobuf' or 'json_schema'")
	case hasEnvelope && t.KeyFormat == plan.Integer:
		return t.At.Errorf("the key of a change event has named columns, so key_format = 'integer' cannot read it; " +
			"use key_format = 'text' for JSON keys, or 'avro', 'protobuf' or 'json_schema'")
	case hasEnvelope && t.PrimaryKey == nil:
		return t.At.Errorf("change events update and delete rows; give table %s the PRIMARY KEY that it has in its database", name)
	case !hasEnvelope && t.Decimals != "":
		return t.At.Errorf("the option decimals applies only to Debezium's change events; remove it, or add envelope = 'debezium'")
	case t.Format == plan.Text && len(ordinary) != 1:
		return t.At.Errorf("format = 'text' fills one column, but table %s has %d; keep one ordinary column, and compute the others from it "+
			"with GENERATED ALWAYS AS (...)",
			name, len(ordinary))
	}
	return nil
}

// timeUnit returns the unit in which Debezium writes a column of a valid type by default, or 0 if the type does not determine one.
func timeUnit(t value.Type, declared *ast.TypeName) time.Duration {
	switch {
	case t.Kind == value.Date:
		return 24 * time.Hour
	case !plan.IsTimestamp(t) || len(declared.Typmods) == 0:
		return 0
	case declared.Typmods[0].GetAConst().GetIval().GetIval() <= 3:
		return time.Millisecond
	}
	return time.Microsecond
}

var avroName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

func checkViewFormat(v *plan.View) error {
	if v.Format != "" && v.Topic == "" {
		return v.At.Errorf("format applies to a topic; remove it, or add topic = '%s'", v.Name)
	}
	for _, c := range v.Columns {
		if v.Format == plan.Avro && !avroName.MatchString(c.Name) {
			return v.At.Errorf("column %q cannot be a field in Avro; rename it with AS to ASCII letters, digits and '_', without a leading digit",
				c.Name)
		}
	}
	return nil
}
