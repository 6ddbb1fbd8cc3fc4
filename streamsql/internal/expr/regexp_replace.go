package expr

import (
	"errors"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/streamsql/internal/value"
)

var groupReference = regexp.MustCompile(`\\[1-9]`)

// A replacer computes regexp_replace. Go's ReplaceAll would skip an empty match directly after another match, which PostgreSQL replaces.
type replacer struct {
	first *regexp.Regexp
	later *regexp.Regexp // with the flag g: any character and then the pattern, so that ^ does not match where the search resumes
}

func prepareRegexpReplace(args []*Expr) (code, error) {
	pattern, replacement, flags := args[1], args[2], Literal("")
	if len(args) == 4 {
		flags = args[3]
	}
	if pattern.isVariable() || flags.isVariable() {
		return nil, errors.New("the pattern and the flags must be constants; use CASE to choose between calls")
	}
	if strings.Trim(flags.Value.Text(), "gic") != "" {
		return nil, errors.New("only the flags g, i and c are supported")
	}
	anyCase := strings.HasSuffix(strings.TrimRight(flags.Value.Text(), "g"), "i")
	if replacement.isVariable() || groupReference.MatchString(replacement.Value.Text()) {
		if _, err := compileCapturing(pattern.Value.Text(), anyCase); err != nil {
			return nil, err
		}
	}
	first, err := compileRegexp(pattern.Value.Text(), anyCase)
	if err != nil {
		return nil, err
	}
	first.Longest()
	r := replacer{first: first}
	if strings.Contains(flags.Value.Text(), "g") {
		if r.later, err = regexp.Compile("(?s).(?:" + first.String() + ")"); err != nil {
			return nil, err
		}
		r.later.Longest()
	}
	return func(args []Eval) Eval { return binary(r.replace)([]Eval{args[0], args[2]}) }, nil
}

func (r replacer) replace(text, replacement value.Value) (value.Value, error) {
	var out []byte
	s, copied := text.Text(), 0
	for match := r.first.FindStringSubmatchIndex(s); match != nil && len(out) <= value.MaxText; match = r.next(s, match) {
		out = appendReplacement(append(out, s[copied:match[0]]...), replacement.Text(), s, match)
		copied = match[1]
	}
	return join("", string(out), s[copied:])
}

// next returns the bounds of the match to replace after another, and those of its groups, or nil.
func (r replacer) next(s string, previous []int) []int {
	if r.later == nil {
		return nil
	}
	from := previous[1]
	_, size := utf8.DecodeLastRuneInString(s[previous[0]:from]) // 0 after an empty match, which skips a character
	from -= size
	match := r.later.FindStringSubmatchIndex(s[from:])
	if match == nil {
		return nil
	}
	for i, at := range match {
		if at >= 0 {
			match[i] += from
		}
	}
	_, size = utf8.DecodeRuneInString(s[match[0]:])
	match[0] += size
	return match
}

// appendReplacement expands \&, \1 to \9 and \\. It stops beyond value.MaxText.
func appendReplacement(dst []byte, replacement, s string, match []int) []byte {
	for len(dst) <= value.MaxText {
		plain, rest, _ := strings.Cut(replacement, `\`)
		if rest == "" {
			return append(dst, replacement...)
		}
		dst, replacement = append(dst, plain...), rest[1:]
		switch at := 2 * strings.IndexByte("&123456789", rest[0]); {
		case rest[0] == '\\':
			dst = append(dst, '\\')
		case at < 0:
			dst = append(dst, '\\', rest[0])
		case at < len(match) && match[at] >= 0:
			dst = append(dst, s[match[at]:match[at+1]]...)
		}
	}
	return dst
}
