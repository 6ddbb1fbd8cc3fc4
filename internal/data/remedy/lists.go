package remedy

import (
	"strings"
)

const (
	heading = "do one of these:"
	item    = "\n  - " // starts each alternative
	nested  = "\n    " // starts each line that belongs to one
)

// Choice returns alternatives on one line each, with the most likely one first.
func Choice(likely string, others ...string) string {
	return heading + item + likely + item + strings.Join(others, item)
}

// List is Choice for appending to the cause of an error. The alternatives may contain verbs, for use in a format string.
func List(likely string, others ...string) string { return "; " + Choice(likely, others...) }

// OneOf is List for one or more alternatives.
func OneOf(choices []string) string {
	if len(choices) == 1 {
		return "; " + choices[0]
	}
	return List(choices[0], choices[1:]...)
}

// Lines splits a text into lines, but keeps the alternatives of a Choice with the line that introduces them.
func Lines(text string) (lines []string) {
	for line := range strings.SplitSeq(text, "\n") {
		if next := "\n" + line; len(lines) > 0 && (strings.HasPrefix(next, item) || strings.HasPrefix(next, nested)) {
			lines[len(lines)-1] += next
		} else {
			lines = append(lines, line)
		}
	}
	return lines
}
