package expr

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/value"
)

var errCompareJSONB = errors.New("jsonb values cannot be compared; extract text with ->>")

// comparands converts the operands of a comparison to one kind.
func comparands(operator string, args []*Expr) ([]*Expr, error) {
	kind, err := commonKind(args)
	if err != nil {
		return nil, noOverload(operator, args)
	}
	if kind == value.JSONB {
		return nil, errCompareJSONB
	}
	return slices.Repeat(kinds{kind}, len(args)).coerce(args)
}

func buildComparison(name string, args []*Expr) (*Expr, error) {
	args, err := comparands(name, args)
	holds := outcomes(name)
	e := predicate(name, binary(func(a, b value.Value) (value.Value, error) {
		return value.NewBool(holds[value.Compare(a, b)+1]), nil
	}), args...)
	e.strict = true
	return e, err
}

// outcomes returns the results of a comparison for a left operand that is less than the right one, equal to it, and greater.
func outcomes(operator string) [3]bool {
	return [3]bool{strings.Contains(operator, "<"), strings.Contains(operator, "="), strings.Contains(operator, ">")}
}

// isIntegerTest reports whether e compares an integer column with a constant, as most conditions of WHERE and FILTER do.
func (e *Expr) isIntegerTest() bool {
	isComparison := !e.external && slices.Contains([]string{"<", "<=", "=", "<>", ">=", ">"}, e.Op)
	return isComparison && e.Args[0].Op == OpColumn && isInteger(e.Args[0].Type.Kind) && e.Args[1].Op == OpConst
}

// integerTest compiles such a comparison to one closure instead of four.
func integerTest(e *Expr) Eval {
	holds, index, bound := outcomes(e.Op), e.Args[0].Index, e.Args[1].Value.Int()
	return func(row value.Row) (value.Value, error) {
		if row[index].IsNull() {
			return null, nil
		}
		return value.NewBool(holds[cmp.Compare(row[index].Int(), bound)+1]), nil
	}
}

func distinct(a, b value.Value) bool {
	return a.IsNull() != b.IsNull() || !a.IsNull() && value.Compare(a, b) != 0
}

func buildDistinct(name string, args []*Expr) (*Expr, error) {
	args, err := comparands("=", args)
	run := twoArguments(func(a, b value.Value) (value.Value, error) { return value.NewBool(distinct(a, b)), nil }, false)
	return predicate(name, run, args...), err
}

func buildNullIf(name string, args []*Expr) (*Expr, error) {
	operands, err := comparands("=", args)
	if err != nil {
		return nil, err
	}
	// PostgreSQL compares mixed integers, and mixed dates and timestamps, without a cast, so the result keeps its type.
	if first := args[0].Type.Kind; isInteger(first) && isInteger(operands[0].Type.Kind) || preferred(first) == value.TimestampTZ {
		operands[0] = args[0]
	}
	run := twoArguments(func(a, b value.Value) (value.Value, error) {
		if distinct(a, b) {
			return a, nil
		}
		return null, nil
	}, false)
	return Expr{Type: operands[0].Type, Op: name, code: run}.withArgs(operands...), nil
}

// buildIn follows PostgreSQL, where the constant items share one type and each other item is a comparison of its own.
func buildIn(name string, args []*Expr) (*Expr, error) {
	var terms []*Expr
	items := args[1:]
	constants := append([]*Expr{args[0]}, slices.DeleteFunc(slices.Clone(items), (*Expr).isVariable)...)
	if _, err := commonKind(constants); err == nil && len(constants) > 2 {
		if constants, err = comparands("=", constants); err != nil {
			return nil, err
		}
		terms = append(terms, predicate(name, membership(constants[1:]), constants...))
		items = slices.DeleteFunc(slices.Clone(items), func(item *Expr) bool { return !item.isVariable() })
	}
	for _, item := range items {
		term, err := buildComparison("=", []*Expr{args[0], item})
		if err != nil {
			return nil, err
		}
		terms = append(terms, term)
	}
	if len(terms) == 1 {
		return terms[0], nil
	}
	return predicate("or", connective(true), terms...), nil
}

func membership(constants []*Expr) code {
	var sorted []value.Value
	absent := value.NewBool(false)
	for _, item := range constants {
		// An implicit cast of a constant may have failed, and is then not folded.
		switch v, err := Compile(item)(nil); {
		case err != nil:
			return unary(func(value.Value) (value.Value, error) { return null, err })
		case v.IsNull():
			absent = null
		default:
			sorted = append(sorted, v)
		}
	}
	slices.SortFunc(sorted, value.Compare)
	return unary(func(v value.Value) (value.Value, error) {
		if _, found := slices.BinarySearchFunc(sorted, v, value.Compare); found {
			return value.NewBool(true), nil
		}
		return absent, nil
	})
}

// extreme builds greatest for the direction 1, and least for -1.
func extreme(direction int) func(string, []*Expr) (*Expr, error) {
	run := func(args []Eval) Eval {
		return func(row value.Row) (best value.Value, _ error) {
			for _, arg := range args {
				v, err := arg(row)
				if err != nil {
					return null, err
				}
				if best.IsNull() || !v.IsNull() && value.Compare(v, best) == direction {
					best = v
				}
			}
			return best, nil
		}
	}
	return func(name string, args []*Expr) (*Expr, error) {
		args, err := Unify(args...)
		if err != nil {
			return nil, err
		}
		if args[0].Type.Kind == value.JSONB {
			return nil, errCompareJSONB
		}
		return Expr{Type: args[0].Type, Op: name, code: run}.withArgs(args...), nil
	}
}
