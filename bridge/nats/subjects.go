package nats

import (
	"fmt"
	"slices"
	"strings"
)

// maxSubjectBytes keeps a publish command below the server's default max_control_line of 4,096 bytes. The server closes the
// connection of a client that exceeds it.
const maxSubjectBytes = 3072

// checkSubject returns an error unless subject is valid. If it may have wildcards, it is a pattern.
func checkSubject(subject string, mayHaveWildcards bool) error {
	if len(subject) > maxSubjectBytes {
		return fmt.Errorf("subject %.60q has %d bytes; the limit is %d", subject, len(subject), maxSubjectBytes)
	}
	if strings.ContainsFunc(subject, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
		return fmt.Errorf("subject %.200q contains a space or a control character", subject)
	}
	for rest, more := subject, true; more; {
		var token string
		switch token, rest, more = strings.Cut(rest, "."); {
		case token == "":
			return fmt.Errorf("subject %.200q has an empty token", subject)
		case (token == "*" || token == ">") && !mayHaveWildcards:
			return fmt.Errorf("subject %.200q has a wildcard", subject)
		case token == ">" && more:
			return fmt.Errorf("subject %.200q has tokens after the wildcard >", subject)
		}
	}
	return nil
}

// covers reports whether pattern matches every subject that other matches. Both must be valid.
func covers(pattern, other string) bool {
	for {
		want, patternRest, patternHasMore := strings.Cut(pattern, ".")
		got, otherRest, otherHasMore := strings.Cut(other, ".")
		switch {
		case want == ">":
			return true
		case got == ">", want != "*" && want != got, patternHasMore != otherHasMore:
			return false
		case !patternHasMore:
			return true
		}
		pattern, other = patternRest, otherRest
	}
}

// overlaps reports whether some subject matches both patterns, which must be valid.
func overlaps(a, b string) bool {
	x, aRest, aHasMore := strings.Cut(a, ".")
	y, bRest, bHasMore := strings.Cut(b, ".")
	if x == ">" || y == ">" {
		return true
	}
	return (x == y || x == "*" || y == "*") && aHasMore == bHasMore && (!aHasMore || overlaps(aRest, bRest))
}

func anyCovers(patterns []string, other string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return covers(pattern, other) })
}
