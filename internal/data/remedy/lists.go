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
