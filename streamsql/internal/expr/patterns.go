package expr

import (
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/streamsql/internal/value"
)

var errTrailingEscape = errors.New("LIKE pattern must not end with escape character")

func (c catalog) addPatterns() {
	const text = value.Text
	two := kinds{text, text}
	for _, name := range []string{"~~", "!~~", "~~*", "!~~*"} {
		negated, anyCase := name[0] == '!', strings.HasSuffix(name, "*")
		c.add(name, two, value.Bool, binary(func(s, pattern value.Value) (value.Value, error) {
			matched, err := like(s.Text(), pattern.Text(), anyCase)
			return value.NewBool(matched != negated), err
		}))
		c.addPrepared(strings.Replace(name, "~", "", 1), two, value.Bool, withConstant(1, "pattern", func(pattern string) (unaryFunc, error) {
			re, err := compileRegexp(pattern, anyCase)
			return func(s value.Value) (value.Value, error) {
				return value.NewBool(re.MatchString(s.Text()) != negated), nil
			}, err
		}))
	}
	c.add("like_escape", two, text, binary(likeEscape))
	c.addPrepared("regexp_match[]", kinds{text, text, value.Int}, text, prepareRegexpMatch)
	c.addPrepared("regexp_match[]", kinds{text, text, text, value.Int}, text, prepareRegexpMatch)
	c.addPrepared("regexp_replace", kinds{text, text, text}, text, prepareRegexpReplace)
	c.addPrepared("regexp_replace", kinds{text, text, text, text}, text, prepareRegexpReplace)
	c.addPrepared("substring", two, text, withConstant(1, "pattern", func(pattern string) (unaryFunc, error) {
		re, err := compileCapturing(pattern, false)
		return func(s value.Value) (value.Value, error) { return re.group(s.Text(), 1), nil }, err
	}))
	// Without this overload, untyped literals would be read as positions.
	c.addPrepared("substring", kinds{text, text, text}, value.Unknown, func([]*Expr) (code, error) {
		return nil, errors.New("SIMILAR patterns are not supported; use substring(text FROM regexp)")
	})
}

// like only returns to the latest %, since an earlier one cannot produce further matches.
func like(s, pattern string, anyCase bool) (bool, error) {
	at, p, retryAt, retryP := 0, 0, 0, -1
	for at < len(s) {
		if p < len(pattern) {
			switch pattern[p] {
			case '%':
				if p++; p == len(pattern) {
					return true, nil
				}
				retryAt, retryP = at, p
				continue
			case '_':
				_, size := utf8.DecodeRuneInString(s[at:])
				at, p = at+size, p+1
				continue
			case '\\':
				if p++; p == len(pattern) {
					return false, errTrailingEscape
				}
			}
			if s[at] == pattern[p] || anyCase && s[at]^0x20 == pattern[p] && isLetter(rune(s[at])) {
				at, p = at+1, p+1
				continue
			}
		}
		if retryP < 0 {
			return false, nil
		}
		_, size := utf8.DecodeRuneInString(s[retryAt:])
		retryAt += size
		at, p = retryAt, retryP
	}
	if retryP >= 0 && strings.TrimLeft(pattern[retryP:], "%_") == `\` && !strings.Contains(pattern[p:], "_") {
		return false, errTrailingEscape
	}
	return strings.TrimLeft(pattern[p:], "%") == "", nil
}

// likeEscape rewrites a pattern so that its escape character is the backslash.
func likeEscape(pattern, escape value.Value) (value.Value, error) {
	if length(escape.Text()) > 1 {
		return null, errors.New("invalid escape string: it must be empty or one character")
	}
	var out []byte
	escaped := false
	for _, r := range pattern.Text() {
		switch {
		case !escaped && string(r) == escape.Text():
			out, escaped = append(out, '\\'), true
		case !escaped && r == '\\':
			out = append(out, `\\`...)
		default:
			out, escaped = utf8.AppendRune(out, r), false
		}
	}
	return join("", string(out))
}

func prepareRegexpMatch(args []*Expr) (code, error) {
	last, flags := len(args)-1, ""
	if args[1].isVariable() || args[last-1].isVariable() {
		return nil, errors.New("the pattern and the flags must be constants; use CASE to choose between calls")
	}
	if last == 3 {
		flags = args[2].Value.Text()
	}
	if strings.Trim(flags, "ic") != "" {
		return nil, errors.New("only the flags i and c are supported")
	}
	re, err := compileCapturing(args[1].Value.Text(), strings.HasSuffix(flags, "i"))
	run := binary(func(s, index value.Value) (value.Value, error) { return re.group(s.Text(), int(index.Int())), nil })
	return func(args []Eval) Eval { return run([]Eval{args[0], args[last]}) }, err
}
