package expr

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamsql/internal/value"
)

var token = regexp.MustCompile(`'[^']*'|"[^"]*"|[()]|[^\s()]+`)

// build reads prefix notation such as (+ $0 (numeric '2')). A type's name is a cast, and $0 and $1 are a bigint and a text column.
func build(text string) (*Expr, error) {
	var names []string
	stack := [][]*Expr{nil}
	for tokens := token.FindAllString(text, -1); len(tokens) > 0; tokens = tokens[1:] {
		var e *Expr
		var err error
		switch word, top := tokens[0], len(stack)-1; {
		case word == "(":
			names, stack, tokens = append(names, strings.Trim(tokens[1], `"`)), append(stack, nil), tokens[1:]
			continue
		case word == ")":
			e, err = apply(names[top-1], stack[top])
			names, stack = names[:top-1], stack[:top]
		case word == "null":
			e = Null()
		case word == "$0":
			e = Column(0, typeOf(value.BigInt))
		case word == "$1":
			e = Column(1, typeOf(value.Text))
		case word[0] == '\'':
			e = Literal(strings.Trim(word, "'"))
		default:
			e, err = Number(word)
		}
		if err != nil {
			return nil, err
		}
		stack[len(stack)-1] = append(stack[len(stack)-1], e)
	}
	return stack[0][0], nil
}

func apply(name string, args []*Expr) (*Expr, error) {
	for kind := range value.JSONB + 1 {
		if strings.Fields(kind.String())[0] == name {
			return Cast(args[0], typeOf(kind))
		}
	}
	return Call(name, args...)
}

func mustBuild(t *testing.T, text string) *Expr {
	e, err := build(text)
	require.NoError(t, err, text)
	return e
}

// The results in the file come from PostgreSQL 15.
func TestExpressionsEqualRecordedResults(t *testing.T) {
	cases, err := os.ReadFile("testdata/postgres.txt")
	require.NoError(t, err)
	for line := range strings.Lines(string(cases)) {
		text, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		got := "error"
		if e, err := build(text); err == nil {
			if v, err := Compile(e)(nil); err == nil {
				got = v.String() + "::" + e.Type.String()
				assert.True(t, v.IsNull() || v.Kind() == e.Type.Kind, text)
			}
		}
		assert.Equal(t, want, got, text)
	}
	for _, name := range Functions() {
		assert.True(t, strings.Contains(string(cases), "("+name+" "), "no case for %s", name)
	}
}

func TestCallRejectsWhatWouldDiffer(t *testing.T) {
	for text, want := range map[string]string{
		`(now)`:                         "not deterministic",
		`(timestamp 'now')`:             "write it as",
		`(cbrt 8)`:                      "streamsql.Func",
		`(power 2 0.5)`:                 "x::float8",
		`(#> (jsonb $1) $1)`:            "must be a constant",
		`(#> (jsonb $1) 'a.b')`:         "write it as",
		`(#> (jsonb $1) '{null}')`:      "double quotes",
		`(to_timestamp $1 'MM HH:mm')`:  "MI for minutes",
		`(to_timestamp $1 'IYYY')`:      `at "IYYY"`,
		`(regexp_replace $1 $1 '')`:     "must be constants",
		`(regexp_replace $1 '' '' 'n')`: "flags g, i and c",
		`(regexp_replace $1 '(a)*' $1)`: "repeats a capturing group",
		`(not)`:                         "number of arguments",
		`(lower 1)`:                     "cast the arguments to (text)",
		`(= $0 $1)`:                     "operator bigint = text does not exist",
		`(= (jsonb $1) '1')`:            "->>",
		`(|| (jsonb $1) '1')`:           "cast an operand",
		`(to_char (date $1) $1)`:        "must be a constant",
		`(to_char (date $1) 'DDth')`:    `at "DDth"`,
		`(to_char (date $1) 'SSSS')`:    `at "SSSS"`,
		`(extract 'julian' (date $1))`:  "use century, day",
		`(timezone 'CET' (date $1))`:    "Europe/Berlin",
		`(~ $1 '\bx')`:                  "not supported",
		`(~ $1 'a*?')`:                  "not supported",
		`(~ $1 '(?i)a')`:                "not supported",
		`(substring $1 '(a)*')`:         "repeats a capturing group",
		`(substring $1 '(a|ab)(c|bc)')`: "several ways",
		`(substring $1 '1' '2')`:        "SIMILAR",
	} {
		_, err := build(text)
		assert.ErrorContains(t, err, want, text)
	}
}

func TestTextFunctionsEnforceSizeLimit(t *testing.T) {
	row := value.Row{null, value.NewText(strings.Repeat("x", value.MaxText/2+1))}
	for _, text := range []string{
		`(repeat $1 2147483647)`, `(lpad '' 2147483647)`, `(replace $1 'x' $1)`, `(|| $1 $1)`, `(concat $1 $1)`, `(concat_ws $1 1 2 3)`,
		`(regexp_replace 'abc' '' $1 'g')`, `(jsonb_build_array $1 $1)`, `(jsonb_build_object $1 $1)`,
	} {
		_, err := Compile(mustBuild(t, text))(row)
		assert.ErrorIs(t, err, value.ErrTextTooLong, text)
	}
}

func TestFormatIsStable(t *testing.T) {
	for text, want := range map[string]string{
		`(+ (- $0) (* 2 3))`:                          `(-($0) + 6::bigint)`,
		`(* $0 0.50)`:                                 `(cast($0 as numeric) * '0.50'::numeric)`,
		`(and ("is null" $0) (!= $1 'a') 't')`:        `(($0 is null) and ($1 <> 'a'::text) and true)`,
		`(in $0 1 $0 null)`:                           `(in($0, 1::bigint, NULL::bigint) or ($0 = $0))`,
		`(case ("is distinct from" $1 $1) (/ 1 0) 2)`: `case(($1 is distinct from $1), (1 / 0), 2)`,
		`(+ (timestamp $1) '90 minutes')`:             `(cast($1 as timestamp) + '01:30:00'::interval)`,
		`(repeat 'x' 4097)`:                           `repeat('x'::text, 4097)`,
	} {
		assert.Equal(t, want, mustBuild(t, text).String())
	}
	assert.Equal(t, `'a''b'::unknown`, Literal("a'b").String())
}

func TestRewriteCopiesChangedNodes(t *testing.T) {
	original := mustBuild(t, `(* $0 $0)`)
	substitute := func(replacement *Expr) *Expr {
		return original.Rewrite(func(e *Expr) *Expr {
			if e.Op == OpColumn {
				return replacement
			}
			return nil
		})
	}
	e := substitute(original)
	v, err := Compile(e)(value.Row{value.NewBigInt(3)})
	require.NoError(t, err)
	assert.Equal(t, []int{81, 7, 3}, []int{int(v.Int()), e.Size(), original.Size()})
	for range 100 {
		e = substitute(e)
	}
	assert.Equal(t, 1<<30, e.Size())
}

func TestFunctionReceivesCastArgumentsAndNulls(t *testing.T) {
	f := Function{Name: "f", Args: []value.Type{typeOf(value.Date), typeOf(value.Int)}, Result: typeOf(value.Text)}
	f.Eval = func(args []value.Value) (value.Value, error) {
		return value.NewText(string(value.AppendKey(nil, args))), nil
	}
	e, err := f.Call(Literal("epoch"), Null())
	require.NoError(t, err)
	assert.Equal(t, `"f"('1970-01-01'::date, NULL::integer)::text`, e.String())
	v, err := Compile(e)(nil)
	require.NoError(t, err)
	assert.Equal(t, `["1970-01-01",null]`, v.Text())
	_, err = f.Call(Null())
	assert.ErrorContains(t, err, "it takes (date, integer)")
}

func TestCommonExpressionsDoNotAllocate(t *testing.T) {
	eval := Compile(mustBuild(t, `(and (> (round (/ (* $0 0.908) 3) 2) 1) (~~* (split_part $1 '/' 2) '%B_') (in (% $0 7) 1 2)
		(= (extract 'hour' (+ (to_timestamp $0) '1 hour')) 1))`))
	row := value.Row{value.NewBigInt(100), value.NewText("x/abc")}
	var v value.Value
	assert.Zero(t, testing.AllocsPerRun(10, func() { v, _ = eval(row) }))
	assert.True(t, v.Bool())
}

func FuzzPatterns(f *testing.F) {
	f.Add(`(&|^)id=([^&[:space:]]{1,3})\d*`, "a&id=1")
	f.Add(`(?:^|&)(.?)id=`, "xxxéid=&éid=")
	f.Add(`(^.)id`, "abid")
	f.Add(`(a)|b*`, `ab\1\9\&\\\`)
	f.Add(`FMDay "at" HH24%_\`, "2024-02-03")
	f.Fuzz(func(t *testing.T, pattern, text string) {
		if finder, err := compileCapturing(pattern, false); err == nil && utf8.ValidString(text) {
			require.Equal(t, (&groupFinder{re: finder.re}).group(text, 1), finder.group(text, 1), "skipping changed the match")
		}
		for _, name := range []string{"~*", "~~*", "substring", "to_char", "to_timestamp", "#>", "like_escape"} {
			if e, err := Call(name, Literal(text), Literal(pattern)); err == nil {
				require.NotEmpty(t, e.String())
			}
		}
		_, _ = Call("regexp_replace", Literal(text), Literal(pattern), Literal(text), Literal("g"))
		if !strings.Contains(pattern+text, itemEnd) {
			item := fmt.Sprintf("00 %d %s%s%s", len(pattern), pattern, text, itemEnd)
			joined, ok := joinItems(item + item)
			require.True(t, ok)
			require.Equal(t, text+pattern+text, joined)
		}
	})
}
