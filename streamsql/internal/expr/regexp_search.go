package expr

import (
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// A groupFinder reads the groups of a regular expression. It skips to a literal that every match contains, because Go tries every position
// unless the pattern starts with that literal.
type groupFinder struct {
	re      *regexp.Regexp
	literal string
	lead    int // the most characters that a match has before the literal
}

func newGroupFinder(re *regexp.Regexp, tree *syntax.Regexp) *groupFinder {
	f := &groupFinder{re: re}
	if tree.Op != syntax.OpConcat {
		return f
	}
	for _, node := range tree.Sub {
		if node.Op == syntax.OpLiteral && node.Flags&syntax.FoldCase == 0 {
			f.literal = string(node.Rune)
		}
		if f.literal != "" || containsNode(node, isLoop) {
			break
		}
		f.lead += maxCharacters(node)
	}
	return f
}

// maxCharacters returns an upper bound for the matches of a node without loops.
func maxCharacters(node *syntax.Regexp) (n int) {
	switch node.Op {
	case syntax.OpLiteral:
		return len(node.Rune)
	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return 1
	}
	for _, sub := range node.Sub {
		n += maxCharacters(sub)
	}
	return n
}

// group returns a group of the first match, or NULL. In a pattern without groups, the whole match is the first.
func (f *groupFinder) group(s string, index int) value.Value {
	start := strings.Index(s, f.literal)
	if start < 0 || index < 1 || index > max(f.re.NumSubexp(), 1) {
		return null
	}
	// One further character keeps ^ from matching at the cut.
	for range f.lead + 1 {
		_, size := utf8.DecodeLastRuneInString(s[:start])
		start -= size
	}
	s, at := s[start:], 2*min(index, f.re.NumSubexp())
	if bounds := f.re.FindStringSubmatchIndex(s); bounds != nil && bounds[at] >= 0 {
		return value.NewText(s[bounds[at]:bounds[at+1]])
	}
	return null
}
