package expr

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// Call applies an operator or built-in function. It resolves overloads, inserts implicit casts and folds constants.
// Names are those of PostgreSQL's raw parser. The constructs of SQL are "and", "or", "not", "is null", "is true", "is false",
// "is distinct from", "in" (x, items...), "case" (condition, result, ..., else) and "regexp_match[]" (text, pattern, [flags,] index).
func Call(name string, args ...*Expr) (*Expr, error) {
	if name == "!=" {
		name = "<>"
	}
	build := callOverload
	if f, ok := forms[name]; ok {
		if len(args) < f.arity || len(args) > f.arity && !f.variadic {
			return nil, fmt.Errorf("%s has the wrong number of arguments", describeCall(name, args))
		}
		build = f.build
	}
	e, err := build(name, args)
	if err != nil {
		return nil, err
	}
	return e.folded(), nil
}

// Functions returns the sorted names of the built-in functions, without operators and the constructs that have their own syntax.
func Functions() []string {
	names := slices.DeleteFunc(slices.Collect(maps.Keys(overloads)), isOperator)
	names = append(names, "coalesce", "concat", "concat_ws", "greatest", "least", "nullif")
	names = append(names, "to_jsonb", "jsonb_build_array", "jsonb_build_object")
	slices.Sort(names)
	return names
}

func isOperator(name string) bool { return strings.Trim(name, "+-*/<>=~!@#%^&|`?") == "" }

func describeCall(name string, args []*Expr) string {
	var given kinds
	for _, arg := range args {
		given = append(given, arg.Type.Kind)
	}
	switch {
	case isOperator(name) && len(args) == 2:
		return fmt.Sprintf("operator %s %s %s", given[0], name, given[1])
	case isOperator(name):
		return "operator " + name + given.String()
	}
	return "function " + name + given.String()
}

func unsupported(name string, args []*Expr) error {
	remedy := "see docs/reference/sql-functions.md, or register a Go function with streamsql.Func"
	switch name {
	case "now", "clock_timestamp", "statement_timestamp", "transaction_timestamp", "timeofday", "proctime", "current_timestamp",
		"current_date", "current_time", "localtime", "localtimestamp":
		remedy = "it is not deterministic, so use a timestamp column of the input"
	case "random", "random_normal", "gen_random_uuid", "uuid", "uuidv4", "uuidv7", "nextval":
		remedy = "it is not deterministic, so derive the value from the row, as with md5(id::text)"
	case "regexp_match", "regexp_matches", "regexp_extract":
		remedy = "select one group, as in (regexp_match(text, pattern))[1]"
	case "similar_to_escape":
		remedy = "use LIKE or ~ instead of SIMILAR TO"
	case "ifnull", "nvl":
		remedy = "use coalesce"
	case "date_format", "format_timestamp":
		remedy = "use to_char"
	case "array_agg", "json_agg", "listagg", "collect_list":
		remedy = "use jsonb_agg or string_agg, with ORDER BY"
	case "unnest", "explode":
		remedy = "use jsonb_array_elements in FROM"
	case "log", "log10":
		remedy = "divide ln(x) by the ln of the base"
	case "to_date":
		remedy = "use a cast, or to_timestamp(text, format)::date"
	case "to_number":
		remedy = "use a cast"
	case "age", "datediff", "timestampdiff":
		remedy = "subtract the timestamps"
	case "year", "month", "day", "hour", "minute", "second":
		remedy = "use extract(" + name + " FROM ...)"
	}
	return fmt.Errorf("%s is not supported; %s", describeCall(name, args), remedy)
}

// Function is a deterministic scalar function that a program supplies.
type Function struct {
	Name   string
	Args   []value.Type
	Result value.Type
	Eval   func(args []value.Value) (value.Value, error) // also receives NULLs
}

// Call applies the function, with implicit casts. The call is never folded.
func (f *Function) Call(args ...*Expr) (*Expr, error) {
	var params kinds
	for _, t := range f.Args {
		params = append(params, t.Kind)
	}
	if !params.accept(args) {
		return nil, fmt.Errorf("%s does not exist; it takes %s", describeCall(f.Name, args), params)
	}
	args, err := params.coerce(args)
	if err != nil {
		return nil, err
	}
	return Expr{Type: f.Result, Op: f.Name, code: variadic(f.Eval), external: true}.withArgs(args...), nil
}

// variadic returns the code of a function that receives all its arguments, including NULLs.
func variadic(f func([]value.Value) (value.Value, error)) code {
	return func(args []Eval) Eval {
		return func(row value.Row) (_ value.Value, err error) {
			values := make([]value.Value, len(args))
			for i, arg := range args {
				if values[i], err = arg(row); err != nil {
					return null, err
				}
			}
			return f(values)
		}
	}
}
