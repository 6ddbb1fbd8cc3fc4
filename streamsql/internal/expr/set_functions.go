package expr

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// maxSetRows limits the rows of one call, which are in memory together and belong to one transaction.
const maxSetRows = 100_000

// A SetFunction is a function in FROM that returns any number of rows.
type SetFunction struct {
	Name    string
	Columns []value.Column // one without a name takes that of its FROM item
	Keyed   bool           // the first column differs among the rows of a call

	params   kinds
	optional int // the number of last parameters that are NULL by default
	// run passes the values of all rows to add, until that returns false. The first argument is not NULL.
	run func(args value.Row, add func(value.Value) bool) error
}

var setFunctions = map[string]SetFunction{
	"jsonb_array_elements":      arrayElements(value.JSONB),
	"jsonb_array_elements_text": arrayElements(value.Text),
	"jsonb_each":                objectFields(value.JSONB),
	"jsonb_each_text":           objectFields(value.Text),
	"string_to_table": {
		Columns: []value.Column{{Type: typeOf(value.Text)}}, params: kinds{value.Text, value.Text, value.Text}, optional: 1, run: splitText,
	},
}

// IsSetFunction reports whether NewSetFunction knows the name.
func IsSetFunction(name string) bool { return setFunctions[name].run != nil }

// NewSetFunction returns a function, and its arguments with implicit casts and defaults.
func NewSetFunction(name string, args []*Expr) (*SetFunction, []*Expr, error) {
	f, all := setFunctions[name], args
	f.Name = name
	if len(args) == len(f.params)-f.optional {
		all = slices.Concat(args, slices.Repeat([]*Expr{Null()}, f.optional))
	}
	if !f.params.accept(all) {
		return nil, nil, fmt.Errorf("%s does not exist; cast the arguments to %s", describeCall(name, args), f.params[:len(f.params)-f.optional])
	}
	all, err := f.params.coerce(all)
	return &f, all, err
}

// Rows returns the values of all rows of a call, one row after the other. A call that fails has no rows.
func (f *SetFunction) Rows(args value.Row) (values []value.Value, err error) {
	if args[0].IsNull() {
		return nil, nil
	}
	limit := maxSetRows * len(f.Columns)
	err = f.run(args, func(v value.Value) bool {
		values = append(values, v.Clone())
		return len(values) <= limit
	})
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", f.Name, err)
	case len(values) > limit:
		return nil, fmt.Errorf("%s exceeds the limit of %d rows for one input row; split the input into several records", f.Name, maxSetRows)
	}
	return values, nil
}

func jsonbAs(kind value.Kind, json value.Value) value.Value {
	if kind == value.Text {
		return json.Unquote()
	}
	return json
}

func arrayElements(kind value.Kind) SetFunction {
	run := func(args value.Row, add func(value.Value) bool) error {
		for element := range args[0].Elements() {
			if !add(jsonbAs(kind, element)) {
				break
			}
		}
		return requireJSONType(args[0], "array", "extract elements from")
	}
	return SetFunction{Columns: []value.Column{{Name: "value", Type: typeOf(kind)}}, params: kinds{value.JSONB}, run: run}
}

func objectFields(kind value.Kind) SetFunction {
	run := func(args value.Row, add func(value.Value) bool) error {
		for name, field := range args[0].Fields() {
			if !add(value.NewText(name)) || !add(jsonbAs(kind, field)) {
				break
			}
		}
		return requireJSONType(args[0], "object", "extract fields from")
	}
	columns := []value.Column{{Name: "key", Type: typeOf(value.Text)}, {Name: "value", Type: typeOf(kind)}}
	return SetFunction{Columns: columns, Keyed: true, params: kinds{value.JSONB}, run: run}
}

// splitText splits into characters if the delimiter is NULL, and not at all if it is empty.
func splitText(args value.Row, add func(value.Value) bool) error {
	text, delimiter, nullText := args[0].Text(), args[1], args[2]
	if text == "" {
		return nil
	}
	parts := strings.SplitSeq(text, delimiter.Text())
	if delimiter == value.NewText("") {
		parts = slices.Values([]string{text})
	}
	for part := range parts {
		v := value.NewText(part)
		if v == nullText {
			v = null
		}
		if !add(v) {
			break
		}
	}
	return nil
}
