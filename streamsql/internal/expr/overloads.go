package expr

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// kinds is a list of parameter types.
type kinds []value.Kind

func (ks kinds) String() string {
	var names []string
	for _, k := range ks {
		names = append(names, k.String())
	}
	return "(" + strings.Join(names, ", ") + ")"
}

func (ks kinds) accept(args []*Expr) bool {
	return slices.EqualFunc(args, ks, func(arg *Expr, k value.Kind) bool { return isImplicit(arg.Type.Kind, k) })
}

func (ks kinds) coerce(args []*Expr) ([]*Expr, error) {
	return mapExprs(args, func(i int, arg *Expr) (*Expr, error) { return coerce(arg, ks[i]) })
}

// overload is one signature of a strict function or operator.
type overload struct {
	params  kinds
	result  value.Kind
	prepare preparer
}

// preparer checks the arguments that must be constants, and returns code that is specialized for them.
type preparer func(args []*Expr) (code, error)

type catalog map[string][]overload

var overloads = func() catalog {
	c := catalog{}
	c.addIntegers(value.Int)
	c.addIntegers(value.BigInt)
	c.addDoubles()
	c.addNumerics()
	c.addMathematics()
	c.addTexts()
	c.addPatterns()
	c.addJSONB()
	c.addDates()
	c.addIntervals()
	c.addTimestamps(value.Timestamp)
	c.addTimestamps(value.TimestampTZ)
	c.addFields()
	return c
}()

// add defines an overload under each of the space-separated names.
func (c catalog) add(names string, params kinds, result value.Kind, run code) {
	c.addPrepared(names, params, result, func([]*Expr) (code, error) { return run, nil })
}

func (c catalog) addPrepared(names string, params kinds, result value.Kind, prepare preparer) {
	for name := range strings.FieldsSeq(names) {
		c[name] = append(c[name], overload{params, result, prepare})
	}
}

// withConstant prepares a function whose argument at index must be a constant text. The result of prepare receives the first other one.
func withConstant(index int, what string, prepare func(text string) (unaryFunc, error)) preparer {
	return func(args []*Expr) (code, error) {
		if args[index].isVariable() {
			return nil, fmt.Errorf("the %s must be a constant; to vary it, write a CASE with one call of the function for each value", what)
		}
		f, err := prepare(args[index].Value.Text())
		return func(args []Eval) Eval { return unary(f)(slices.Delete(args, index, index+1)) }, err
	}
}

func callOverload(name string, args []*Expr) (*Expr, error) {
	o, err := resolve(name, args)
	if err != nil {
		return nil, err
	}
	if args, err = o.params.coerce(args); err != nil {
		return nil, err
	}
	run := func([]Eval) Eval { return constant(null) }
	if !slices.ContainsFunc(args, (*Expr).isNull) {
		if run, err = o.prepare(args); err != nil {
			return nil, fmt.Errorf("%s: %w", strings.TrimSuffix(name, "[]"), err)
		}
	}
	return Expr{Type: typeOf(o.result), Op: name, code: run, strict: true}.withArgs(args...), nil
}

// resolve follows the chapter "Type Conversion" of PostgreSQL's manual.
func resolve(name string, args []*Expr) (overload, error) {
	all := overloads[name]
	if all == nil {
		return overload{}, unsupported(name, args)
	}
	found := slices.DeleteFunc(slices.Clone(all), func(o overload) bool { return !o.params.accept(args) })
	if len(found) == 0 {
		return overload{}, noOverload(name, args)
	}
	if isOperator(name) && len(args) == 2 && min(args[0].Type.Kind, args[1].Type.Kind) == value.Unknown {
		known := max(args[0].Type.Kind, args[1].Type.Kind)
		if i := slices.IndexFunc(found, func(o overload) bool { return slices.Equal(o.params, kinds{known, known}) }); i >= 0 {
			return found[i], nil
		}
	}
	found = keepBest(found, args, func(arg, param value.Kind) bool { return param == arg })
	found = keepBest(found, args, func(arg, param value.Kind) bool { return param == arg || param == preferred(arg) })
	found = keepBest(found, args, func(arg, param value.Kind) bool { return arg == value.Unknown && param == value.Text })
	if shareCategories(found) {
		found = keepBest(found, args, func(arg, param value.Kind) bool { return arg == value.Unknown && param == preferred(param) })
	}
	if len(found) > 1 {
		return overload{}, fmt.Errorf("%s is not unique; add a cast", describeCall(name, args))
	}
	return found[0], nil
}

// keepBest returns the candidates with the most matching positions.
func keepBest(candidates []overload, args []*Expr, matches func(arg, param value.Kind) bool) (best []overload) {
	most := 0
	for _, o := range candidates {
		n := 0
		for i, arg := range args {
			if matches(arg.Type.Kind, o.params[i]) {
				n++
			}
		}
		if n > most {
			best, most = nil, n
		}
		if n == most {
			best = append(best, o)
		}
	}
	return best
}

func shareCategories(candidates []overload) bool {
	for _, o := range candidates {
		if !slices.EqualFunc(o.params, candidates[0].params, func(a, b value.Kind) bool { return preferred(a) == preferred(b) }) {
			return false
		}
	}
	return true
}

func noOverload(name string, args []*Expr) error {
	if isOperator(name) || overloads[name] == nil {
		return fmt.Errorf("%s does not exist; add a cast", describeCall(name, args))
	}
	var accepted []string
	for _, o := range overloads[name] {
		if o.result != value.Unknown {
			accepted = append(accepted, o.params.String())
		}
	}
	return fmt.Errorf("%s does not exist; cast the arguments to %s", describeCall(name, args), strings.Join(accepted, " or "))
}
