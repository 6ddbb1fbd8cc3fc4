package expr

import (
	"fmt"
	"regexp/syntax"
	"slices"
	"unicode"
)

// maxAmbiguitySteps bounds the analysis of one pattern. Beyond it, the pattern counts as ambiguous.
const maxAmbiguitySteps = 1 << 20

// compileCapturing compiles a pattern whose groups are read. Go and PostgreSQL both find the leftmost longest match, but divide it among
// the groups by different rules. These agree if only single characters repeat and nothing alternates, or if a text matches in only one way.
func compileCapturing(pattern string, anyCase bool) (*groupFinder, error) {
	re, err := compileRegexp(pattern, anyCase)
	if err != nil {
		return nil, err
	}
	tree, err := syntax.Parse(re.String(), syntax.Perl)
	if err != nil {
		return nil, err
	}
	if !containsNode(tree, isChoice) {
		return newGroupFinder(re, tree), nil
	}
	if containsNode(tree, repeatsGroup) {
		return nil, fmt.Errorf("regular expression %q repeats a capturing group, which is not supported; write (?:...) for it", pattern)
	}
	program, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return nil, err
	}
	if re.NumSubexp() > 0 && isAmbiguous(program) {
		return nil, fmt.Errorf("regular expression %q can match a text in several ways, which is not supported with | or quantified "+
			"groups; rewrite it so that only one of its parts can match each character, as with [^/]*/ in place of .*/", pattern)
	}
	re.Longest()
	return newGroupFinder(re, tree), nil
}

func containsNode(tree *syntax.Regexp, test func(*syntax.Regexp) bool) bool {
	return test(tree) || slices.ContainsFunc(tree.Sub, func(sub *syntax.Regexp) bool { return containsNode(sub, test) })
}

func isLoop(node *syntax.Regexp) bool {
	return node.Op == syntax.OpStar || node.Op == syntax.OpPlus || node.Op == syntax.OpRepeat
}

func repeatsGroup(node *syntax.Regexp) bool { return isLoop(node) && node.MaxCap() > 0 }

func isChoice(node *syntax.Regexp) bool {
	if isLoop(node) || node.Op == syntax.OpQuest {
		sub := node.Sub[0]
		return len(sub.Sub) > 0 || sub.Op == syntax.OpLiteral && len(sub.Rune) > 1
	}
	return node.Op == syntax.OpAlternate
}

// isAmbiguous runs two copies of the automaton on the same text, and reports whether they can separate and meet again.
func isAmbiguous(program *syntax.Prog) bool {
	type pair struct {
		a, b      uint32
		separated bool
	}
	pending, seen, steps := []pair{{a: uint32(program.Start), b: uint32(program.Start)}}, map[pair]bool{}, 0
	for ; len(pending) > 0; pending = pending[1:] {
		p := pending[0]
		as, aUnique := consumers(program, p.a)
		bs, bUnique := consumers(program, p.b)
		if steps += len(as) * len(bs); !aUnique || !bUnique || steps > maxAmbiguitySteps {
			return true
		}
		for _, a := range as {
			for _, b := range bs {
				if a == b && p.separated {
					return true
				}
				if next := (pair{a.Out, b.Out, a != b}); !seen[next] && (overlaps(a, b) || overlaps(b, a)) {
					pending, seen[next] = append(pending, next), true
				}
			}
		}
	}
	return false
}

// consumers returns the instructions that can read the next character or end the match, and whether only one path leads to each.
// It assumes that anchors hold, which can only add paths.
func consumers(program *syntax.Prog, start uint32) (found []*syntax.Inst, unique bool) {
	seen := map[uint32]bool{}
	for pending := []uint32{start}; len(pending) > 0; pending = pending[1:] {
		if seen[pending[0]] {
			return nil, false
		}
		seen[pending[0]] = true
		switch inst := &program.Inst[pending[0]]; inst.Op {
		case syntax.InstAlt, syntax.InstAltMatch:
			pending = append(pending, inst.Out, inst.Arg)
		case syntax.InstCapture, syntax.InstEmptyWidth, syntax.InstNop:
			pending = append(pending, inst.Out)
		default:
			found = append(found, inst)
		}
	}
	return found, true
}

// overlaps reports whether b accepts an end of one of a's ranges.
func overlaps(a, b *syntax.Inst) bool {
	folds := len(a.Rune) == 1 && syntax.Flags(a.Arg)&syntax.FoldCase != 0
	return slices.ContainsFunc(a.Rune, b.MatchRune) || folds && b.MatchRune(unicode.SimpleFold(a.Rune[0]))
}
