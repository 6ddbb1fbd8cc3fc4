package expr

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	maxPatternBytes = 1000
	maxRepetition   = 255 // as in PostgreSQL
)

var (
	quantifierSyntax = regexp.MustCompile(`^(?:[*+?]|\{(0|[1-9]\d{0,2})(?:,(0|[1-9]\d{0,2})?)?\})`)
	namedClassSyntax = regexp.MustCompile(`^\[:(?:alnum|alpha|blank|digit|graph|lower|print|punct|space|upper|word|xdigit):\]`)
	classEscapes     = map[string]string{`\d`: `\d`, `\D`: `\D`, `\w`: `\w`, `\W`: `\W`, `\s`: "[:space:]", `\S`: "[:^space:]"}
)

// regexpTranslator rewrites a PostgreSQL regular expression for Go. It accepts only the syntax that it knows to mean the same.
type regexpTranslator struct {
	rest    string
	out     strings.Builder
	anyCase bool // spelled out, because Go's flag also folds letters beyond ASCII
}

func compileRegexp(pattern string, anyCase bool) (*regexp.Regexp, error) {
	if len(pattern) > maxPatternBytes {
		return nil, fmt.Errorf("the regular expression exceeds the limit of %d bytes", maxPatternBytes)
	}
	t := regexpTranslator{rest: pattern, anyCase: anyCase}
	for t.rest != "" {
		if at := t.rest; !t.piece() {
			return nil, fmt.Errorf("regular expression %q is invalid or not supported at %.12q; "+
				`use characters, ., [], \d, \s, \w, groups, |, ^, $ and greedy quantifiers`, pattern, at)
		}
	}
	re, err := regexp.Compile("(?s)" + t.out.String())
	if err != nil {
		return nil, fmt.Errorf("regular expression %q: %w", pattern, err)
	}
	return re, nil
}

// pass copies the first of the texts that comes next.
func (t *regexpTranslator) pass(texts ...string) bool {
	for _, text := range texts {
		if rest, ok := strings.CutPrefix(t.rest, text); ok {
			t.rest = rest
			t.out.WriteString(text)
			return true
		}
	}
	return false
}

// piece translates a token and its quantifier.
func (t *regexpTranslator) piece() bool {
	switch {
	case t.pass("(?:", "(", "|", "^", "$"):
		return true
	case strings.ContainsAny(t.rest[:1], "*+?{"):
		return false
	case t.pass(")", "."):
	case t.pass("[^", "["):
		for first := true; first || !t.pass("]"); first = false {
			if !t.member(first) {
				return false
			}
		}
	default:
		t.out.WriteByte('[')
		if !t.classEscape() {
			r, ok := t.character()
			if !ok {
				return false
			}
			t.span(r, r)
		}
		t.out.WriteByte(']')
	}
	if found := quantifierSyntax.FindStringSubmatch(t.rest); found != nil {
		fewest, _ := strconv.Atoi(found[1])
		most, _ := strconv.Atoi(found[2])
		return max(fewest, most) <= maxRepetition && t.pass(found[0])
	}
	return true
}

func (t *regexpTranslator) classEscape() bool {
	class, ok := classEscapes[t.rest[:min(2, len(t.rest))]]
	if ok {
		t.rest = t.rest[2:]
		t.out.WriteString(class)
	}
	return ok
}

func (t *regexpTranslator) atRange() bool {
	return strings.HasPrefix(t.rest, "-") && !strings.HasPrefix(t.rest, "-]")
}

// member translates a class, range or character within brackets.
func (t *regexpTranslator) member(first bool) bool {
	if class := namedClassSyntax.FindString(t.rest); class != "" {
		if t.anyCase && (class == "[:lower:]" || class == "[:upper:]") {
			t.span('a', 'z')
		}
		return t.pass(class)
	}
	if t.classEscape() {
		return true
	}
	if !first && t.atRange() {
		return false
	}
	low, ok := t.character()
	high := low
	if ok && t.atRange() {
		t.rest = t.rest[1:]
		high, ok = t.character()
	}
	t.span(low, high)
	return ok && low <= high
}

func (t *regexpTranslator) character() (rune, bool) {
	rest, escaped := strings.CutPrefix(t.rest, `\`)
	r, size := utf8.DecodeRuneInString(rest)
	t.rest = rest[size:]
	if !escaped {
		collatingElement := r == '[' && strings.IndexAny(t.rest, ".:=") == 0
		return r, size > 0 && !collatingElement
	}
	if i := strings.IndexRune("fnrtv", r); i >= 0 {
		return rune("\f\n\r\t\v"[i]), true
	}
	return r, r < utf8.RuneSelf && !isAlphanumeric(r)
}

func (t *regexpTranslator) span(low, high rune) {
	const format = `\x{%x}-\x{%x}`
	fmt.Fprintf(&t.out, format, low, high)
	for _, a := range "aA" {
		if from, to := max(low, a), min(high, a+25); t.anyCase && from <= to {
			fmt.Fprintf(&t.out, format, from^0x20, to^0x20)
		}
	}
}
