package expr

import (
	"crypto/md5"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/streamsql/internal/value"
)

func (c catalog) addTexts() {
	const text, number = value.Text, value.Int
	one, two, space := kinds{text}, kinds{text, text}, value.NewText(" ")
	for name, f := range map[string]func(string) string{
		"lower": value.Lower, "upper": value.Upper, "initcap": initcap, "reverse": reverse,
		"md5": func(s string) string { return fmt.Sprintf("%x", md5.Sum([]byte(s))) },
	} {
		c.add(name, one, text, total(func(s value.Value) value.Value { return value.NewText(f(s.Text())) }))
	}
	for name, f := range map[string]func(s, set string) string{"btrim": strings.Trim, "ltrim": strings.TrimLeft, "rtrim": strings.TrimRight} {
		trim := binary(func(s, set value.Value) (value.Value, error) { return value.NewText(f(s.Text(), set.Text())), nil })
		c.add(name, one, text, withDefault(trim, space))
		c.add(name, two, text, trim)
	}
	for name, run := range map[string]code{"lpad": pad(true), "rpad": pad(false)} {
		c.add(name, kinds{text, number}, text, withDefault(run, space))
		c.add(name, kinds{text, number, text}, text, run)
	}
	c.add("length char_length character_length", one, number, total(func(s value.Value) value.Value {
		return value.NewInt(int32(length(s.Text())))
	}))
	c.add("octet_length", one, number, total(func(s value.Value) value.Value { return value.NewInt(int32(len(s.Text()))) }))
	c.add("position strpos", two, number, binary(position))
	c.add("starts_with", two, value.Bool, binary(func(s, prefix value.Value) (value.Value, error) {
		return value.NewBool(strings.HasPrefix(s.Text(), prefix.Text())), nil
	}))
	c.add("substring substr", kinds{text, number}, text, withDefault(ternary(substring), value.NewBigInt(math.MaxUint32)))
	c.add("substring substr", kinds{text, number, number}, text, ternary(substring))
	c.add("left", kinds{text, number}, text, binary(left))
	c.add("right", kinds{text, number}, text, binary(right))
	c.add("repeat", kinds{text, number}, text, binary(repeat))
	c.add("replace", kinds{text, text, text}, text, ternary(replace))
	c.add("split_part", kinds{text, text, number}, text, ternary(splitPart))
}

func length(s string) int64 { return int64(utf8.RuneCountInString(s)) }

// cut splits s after n characters, or at the nearer end.
func cut(s string, n int64) (head, tail string) {
	for i := range s {
		if n--; n < 0 {
			return s[:i], s[i:]
		}
	}
	return s, ""
}

func isLetter(r rune) bool { return r|0x20 >= 'a' && r|0x20 <= 'z' }

func isAlphanumeric(r rune) bool { return isLetter(r) || r >= '0' && r <= '9' }

func initcap(s string) string {
	out := []byte(value.Lower(s))
	for i, b := range out {
		if isLetter(rune(b)) && (i == 0 || !isAlphanumeric(rune(out[i-1]))) {
			out[i] ^= 0x20
		}
	}
	return string(out)
}

func reverse(s string) string {
	runes := []rune(s)
	slices.Reverse(runes)
	return string(runes)
}

func position(s, part value.Value) (value.Value, error) {
	if before, _, found := strings.Cut(s.Text(), part.Text()); found {
		return value.NewInt(int32(length(before) + 1)), nil
	}
	return value.NewInt(0), nil
}

func substring(s, start, count value.Value) (value.Value, error) {
	if count.Int() < 0 {
		return null, errors.New("negative substring length not allowed")
	}
	head, _ := cut(s.Text(), start.Int()-1+count.Int())
	_, part := cut(head, start.Int()-1)
	return value.NewText(part), nil
}

func left(s, count value.Value) (value.Value, error) {
	n := count.Int()
	if n < 0 {
		n += length(s.Text())
	}
	head, _ := cut(s.Text(), n)
	return value.NewText(head), nil
}

func right(s, count value.Value) (value.Value, error) {
	skip := int64(-int32(count.Int())) // wraps for the lowest integer, as in PostgreSQL
	if count.Int() >= 0 {
		skip += length(s.Text())
	}
	_, tail := cut(s.Text(), skip)
	return value.NewText(tail), nil
}

func repeat(s, count value.Value) (value.Value, error) {
	if int64(len(s.Text()))*count.Int() > value.MaxText {
		return null, value.ErrTextTooLong
	}
	return value.NewText(strings.Repeat(s.Text(), int(max(count.Int(), 0)))), nil
}

func pad(atStart bool) code {
	return ternary(func(s, width, fill value.Value) (value.Value, error) {
		text, _ := cut(s.Text(), width.Int())
		missing, unit := width.Int()-length(text), length(fill.Text())
		if missing <= 0 || unit == 0 {
			return value.NewText(text), nil
		}
		whole, err := repeat(fill, value.NewBigInt(missing/unit))
		if err != nil {
			return null, err
		}
		part, _ := cut(fill.Text(), missing%unit)
		if atStart {
			return join("", whole.Text(), part, text)
		}
		return join("", text, whole.Text(), part)
	})
}

func replace(s, from, to value.Value) (value.Value, error) {
	if from.Text() == "" {
		return s, nil
	}
	growth := int64(len(to.Text()) - len(from.Text()))
	if growth > 0 && int64(len(s.Text()))+growth*int64(strings.Count(s.Text(), from.Text())) > value.MaxText {
		return null, value.ErrTextTooLong
	}
	return value.NewText(strings.ReplaceAll(s.Text(), from.Text(), to.Text())), nil
}

func splitPart(s, separator, index value.Value) (value.Value, error) {
	n := index.Int()
	switch {
	case n == 0:
		return null, errors.New("field position must not be zero")
	case separator.Text() == "" && (n == 1 || n == -1):
		return s, nil
	case separator.Text() == "":
		return value.NewText(""), nil
	case n < 0:
		n += int64(strings.Count(s.Text(), separator.Text())) + 2
	}
	for part, rest := "", s.Text(); n > 0 && rest != ""; n-- {
		if part, rest, _ = strings.Cut(rest, separator.Text()); n == 1 {
			return value.NewText(part), nil
		}
	}
	return value.NewText(""), nil
}

func join(separator string, parts ...string) (value.Value, error) {
	size := -len(separator)
	for _, part := range parts {
		if size += len(separator) + len(part); size > value.MaxText {
			return null, value.ErrTextTooLong
		}
	}
	return value.NewText(strings.Join(parts, separator)), nil
}

func buildAppend(name string, args []*Expr) (*Expr, error) {
	has := func(k value.Kind) bool { return args[0].Type.Kind == k || args[1].Type.Kind == k }
	// Beside a jsonb, PostgreSQL reads an untyped literal as jsonb too, and merges the documents.
	if !has(value.Text) && (!has(value.Unknown) || has(value.JSONB)) {
		return nil, fmt.Errorf("%s does not exist; cast an operand to text", describeCall(name, args))
	}
	args, err := kinds{value.Text, value.Text}.coerce(args)
	run := binary(func(a, b value.Value) (value.Value, error) { return join("", a.Text(), b.Text()) })
	return Expr{Type: typeOf(value.Text), Op: name, code: run, strict: true}.withArgs(args...), err
}

func buildConcat(name string, args []*Expr) (*Expr, error) {
	run := func(args []Eval) Eval { return concat(constant(value.NewText("")), args) }
	if name == "concat_ws" {
		if !isImplicit(args[0].Type.Kind, value.Text) {
			return nil, noOverload(name, args)
		}
		run = func(args []Eval) Eval { return concat(args[0], args[1:]) }
	}
	args, err := literalsAsText(args)
	return Expr{Type: typeOf(value.Text), Op: name, code: run}.withArgs(args...), err
}

func literalsAsText(args []*Expr) ([]*Expr, error) {
	return mapExprs(args, func(_ int, arg *Expr) (*Expr, error) {
		if arg.Type.Kind == value.Unknown {
			return coerce(arg, value.Text)
		}
		return arg, nil
	})
}

func concat(separator Eval, args []Eval) Eval {
	return func(row value.Row) (value.Value, error) {
		parts, size := make([]string, 0, 8), 0
		for _, arg := range args {
			v, err := arg(row)
			if err != nil {
				return null, err
			} else if v.IsNull() {
				continue
			}
			part := v.String()
			if v.Kind() == value.Bool {
				part = part[:1] // the output form, unlike the cast to text
			}
			if parts, size = append(parts, part), size+len(part); size > value.MaxText {
				return null, value.ErrTextTooLong
			}
		}
		between, err := separator(row)
		if err != nil || between.IsNull() {
			return null, err
		}
		return join(between.Text(), parts...)
	}
}
