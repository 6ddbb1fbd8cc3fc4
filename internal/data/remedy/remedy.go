// Package remedy formats the advice of an error that can be resolved in several ways.
package remedy

import "strings"

// item starts each alternative.
const item = "\n  - "

// Choice returns alternatives on one line each, with the most likely one first.
func Choice(likely string, others ...string) string {
	return "do one of these:" + item + likely + item + strings.Join(others, item)
}

// List is Choice for appending to the cause of an error. The alternatives may contain verbs, for use in a format string.
func List(likely string, others ...string) string { return "; " + Choice(likely, others...) }

// Or adds an alternative to a text that ends with advice.
func Or(text, other string) string {
	if strings.Contains(text, item) {
		return text + item + other
	}
	return text + "; or, " + other
}

// Lines splits a text into lines, but keeps the alternatives of a Choice with the line that introduces them.
func Lines(text string) (lines []string) {
	for line := range strings.SplitSeq(text, "\n") {
		if next := "\n" + line; len(lines) > 0 && strings.HasPrefix(next, item) {
			lines[len(lines)-1] += next
		} else {
			lines = append(lines, line)
		}
	}
	return lines
}
