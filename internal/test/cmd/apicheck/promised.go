package main

import (
	_ "embed"
	"regexp"
	"slices"
	"strings"
)

//go:embed promised.txt
var promisedText string

// subjectOfChange matches the start of a message of apidiff, such as "./state.(*Value[T]).Get: removed".
var subjectOfChange = regexp.MustCompile(`^\./(\w+)\.(?:\(\*?)?(\w+)(?:\[.*?\])?\)?(\.\w+)?`)

// isPromised reports whether a change concerns a name that programs may rely on.
func isPromised(change string) bool {
	subject := subjectOfChange.FindStringSubmatch(change)
	if subject == nil {
		return true
	}
	isListed := false
	for line := range strings.Lines(promisedText) {
		if words := strings.Fields(line); len(words) > 0 && words[0] == subject[1] {
			isListed = true
			if slices.Contains(words[1:], subject[2]+subject[3]) {
				return true
			}
		}
	}
	return !isListed
}
