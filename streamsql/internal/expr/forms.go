package expr

import (
	"errors"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// form is an operation with its own rules for types or NULLs.
type form struct {
	arity    int
	variadic bool // arity is the minimum
	build    func(name string, args []*Expr) (*Expr, error)
}

var forms = map[string]form{
	"and":      {1, true, logical(connective(false))},
	"or":       {1, true, logical(connective(true))},
	"not":      {1, false, logical(total(func(v value.Value) value.Value { return value.NewBool(!v.Bool()) }))},
	"is true":  {1, false, logical(is(value.NewBool(true)))},
	"is false": {1, false, logical(is(value.NewBool(false)))},
	"is null":  {1, false, buildIsNull},
	"case":     {3, true, buildCase},
	"coalesce": {1, true, buildCoalesce},

	"=":                {2, false, buildComparison},
	"<>":               {2, false, buildComparison},
	"<":                {2, false, buildComparison},
	"<=":               {2, false, buildComparison},
	">":                {2, false, buildComparison},
	">=":               {2, false, buildComparison},
	"is distinct from": {2, false, buildDistinct},
	"in":               {2, true, buildIn},
	"nullif":           {2, false, buildNullIf},
	"greatest":         {1, true, extreme(1)},
	"least":            {1, true, extreme(-1)},

	"||":        {2, false, buildAppend},
	"concat":    {1, true, buildConcat},
	"concat_ws": {2, true, buildConcat},

	"to_jsonb":           {1, false, buildToJSONB},
	"jsonb_build_array":  {0, true, buildJSONBArray},
	"jsonb_build_object": {0, true, buildJSONBObject},
}

func predicate(name string, run code, args ...*Expr) *Expr {
	return Expr{Type: typeOf(value.Bool), Op: name, code: run}.withArgs(args...)
}

func logical(run code) func(string, []*Expr) (*Expr, error) {
	return func(name string, args []*Expr) (*Expr, error) {
		args, err := mapExprs(args, func(_ int, arg *Expr) (*Expr, error) { return Condition(arg) })
		return predicate(name, run, args...), err
	}
}

// connective is AND or OR. It stops at the first argument that has the decisive value.
func connective(decisive bool) code {
	return func(args []Eval) Eval {
		return func(row value.Row) (value.Value, error) {
			result := value.NewBool(!decisive)
			for _, arg := range args {
				switch v, err := arg(row); {
				case err != nil:
					return null, err
				case v.IsNull():
					result = null
				case v.Bool() == decisive:
					return v, nil
				}
			}
			return result, nil
		}
	}
}

func is(want value.Value) code {
	return func(args []Eval) Eval {
		return func(row value.Row) (value.Value, error) {
			v, err := args[0](row)
			return value.NewBool(v == want), err
		}
	}
}

func buildIsNull(name string, args []*Expr) (*Expr, error) {
	return predicate(name, is(null), args[0]), nil
}

// Succeeds returns the condition that e can be computed.
func Succeeds(e *Expr) *Expr {
	return predicate("$succeeds", func(args []Eval) Eval {
		return func(row value.Row) (value.Value, error) {
			_, err := args[0](row)
			return value.NewBool(err == nil), nil
		}
	}, e)
}

func buildCase(name string, args []*Expr) (*Expr, error) {
	last := len(args) - 1
	if last%2 != 0 {
		return nil, errors.New("internal error: the SQL compiler has built a CASE without pairs of a condition and a result, " +
			"followed by a default; report this as a bug in Weir, with the query")
	}
	var results []*Expr
	for i := 1; i < last; i += 2 {
		results = append(results, args[i])
	}
	results, err := Unify(append(results, args[last])...)
	if err != nil {
		return nil, err
	}
	args, err = mapExprs(args, func(i int, arg *Expr) (*Expr, error) {
		if i%2 == 0 && i != last {
			return Condition(arg)
		}
		return results[i/2], nil
	})
	return Expr{Type: results[0].Type, Op: name, code: evalCase}.withArgs(args...), err
}

func evalCase(args []Eval) Eval {
	return func(row value.Row) (value.Value, error) {
		rest := args
		for ; len(rest) > 1; rest = rest[2:] {
			if v, err := rest[0](row); err != nil {
				return null, err
			} else if v.Bool() {
				return rest[1](row)
			}
		}
		return rest[0](row)
	}
}

func buildCoalesce(name string, args []*Expr) (*Expr, error) {
	args, err := Unify(args...)
	if err != nil {
		return nil, err
	}
	return Expr{Type: args[0].Type, Op: name, code: evalCoalesce}.withArgs(args...), nil
}

func evalCoalesce(args []Eval) Eval {
	return func(row value.Row) (value.Value, error) {
		for _, arg := range args {
			if v, err := arg(row); err != nil || !v.IsNull() {
				return v, err
			}
		}
		return null, nil
	}
}
