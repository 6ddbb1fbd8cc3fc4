package expr

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/value"
)

const whitespace = " \t\n\r\v\f"

func (c catalog) addJSONB() {
	for kind, f := range map[value.Kind]func(json, key value.Value) value.Value{
		value.Text: func(json, key value.Value) value.Value { return json.Field(key.Text()) },
		value.Int:  func(json, key value.Value) value.Value { return json.Element(int(key.Int())) },
	} {
		params := kinds{value.JSONB, kind}
		c.add("->", params, value.JSONB, binary(func(json, key value.Value) (value.Value, error) { return f(json, key), nil }))
		c.add("->>", params, value.Text, binary(func(json, key value.Value) (value.Value, error) { return f(json, key).Unquote(), nil }))
	}
	one, two, withText := kinds{value.JSONB}, kinds{value.JSONB, value.JSONB}, kinds{value.JSONB, value.Text}
	c.addPrepared("#>", withText, value.JSONB, preparePath(func(json value.Value) value.Value { return json }))
	c.addPrepared("#>>", withText, value.Text, preparePath(value.Value.Unquote))
	contains := func(whole, part value.Value) (value.Value, error) { return value.NewBool(whole.Contains(part)), nil }
	c.add("@>", two, value.Bool, binary(contains))
	c.add("<@", two, value.Bool, swapped(contains))
	c.add("?", withText, value.Bool, binary(hasKey))
	c.add("jsonb_typeof", one, value.Text, total(func(json value.Value) value.Value { return value.NewText(json.JSONType()) }))
	c.add("jsonb_array_length", one, value.Int, unary(arrayLength))
}

func hasKey(json, key value.Value) (value.Value, error) {
	if json.JSONType() == "object" {
		return value.NewBool(!json.Field(key.Text()).IsNull()), nil
	}
	element, err := value.ToJSONB(key) // a key that is too long for jsonb is in none
	return value.NewBool(err == nil && json.Contains(element)), nil
}

func requireJSONType(json value.Value, wanted, action string) error {
	if json.JSONType() != wanted {
		return fmt.Errorf("cannot %s a JSON %s; check that jsonb_typeof is '%s'", action, json.JSONType(), wanted)
	}
	return nil
}

func arrayLength(json value.Value) (value.Value, error) {
	if err := requireJSONType(json, "array", "get array length of"); err != nil {
		return null, err
	}
	var n int32
	for range json.Elements() {
		n++
	}
	return value.NewInt(n), nil
}

func preparePath(convert func(value.Value) value.Value) preparer {
	return withConstant(1, "path", func(literal string) (unaryFunc, error) {
		path, err := parsePath(literal)
		return func(json value.Value) (value.Value, error) { return convert(follow(json, path)), nil }, err
	})
}

func parsePath(literal string) (steps []string, _ error) {
	elements, err := ArrayLiteral(literal)
	for _, e := range elements {
		if e.isNull() {
			return nil, errors.New("a JSON path cannot contain NULL; if the JSON field is named NULL, put that name in double quotes")
		}
		steps = append(steps, e.Value.Text())
	}
	return steps, err
}

func follow(json value.Value, path []string) value.Value {
	for _, step := range path {
		if json.IsNull() || json.IsScalar() {
			return null
		}
		if json.JSONType() == "object" {
			json = json.Field(step)
			continue
		}
		index, err := strconv.ParseInt(strings.TrimLeft(step, whitespace), 10, 32)
		if err != nil {
			return null
		}
		json = json.Element(int(index))
	}
	return json
}

func requireType(name string, arg *Expr) error {
	if arg.Type.Kind == value.Unknown {
		return fmt.Errorf("%s cannot determine the type of a literal; add a cast, such as ::text", name)
	}
	return nil
}

func buildToJSONB(name string, args []*Expr) (*Expr, error) {
	return Expr{Type: typeOf(value.JSONB), Op: name, code: unary(value.ToJSONB), strict: true}.withArgs(args...), requireType(name, args[0])
}

func buildJSONBArray(name string, args []*Expr) (*Expr, error) {
	args, err := literalsAsText(args)
	return Expr{Type: typeOf(value.JSONB), Op: name, code: variadic(value.BuildArray)}.withArgs(args...), err
}

func buildJSONBObject(name string, args []*Expr) (*Expr, error) {
	if len(args)%2 != 0 {
		return nil, fmt.Errorf("%s has an odd number of arguments; alternate keys and values", name)
	}
	for i := 0; i < len(args); i += 2 {
		if args[i].Type.Kind == value.JSONB {
			return nil, fmt.Errorf("argument %d of %s is a key, and cannot be jsonb; extract text with ->>", i+1, name)
		}
	}
	args, err := literalsAsText(args)
	return Expr{Type: typeOf(value.JSONB), Op: name, code: variadic(value.BuildObject)}.withArgs(args...), err
}
