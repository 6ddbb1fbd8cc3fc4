// Package remedy formats the advice of an error that can be resolved in several ways.
package remedy

import (
	"slices"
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

// Or adds an alternative to a text that ends with advice.
func Or(text, other string) string {
	if strings.Contains(text, item) {
		return text + item + other
	}
	return text + "; or, " + other
}

// OneOf is List for one or more alternatives.
func OneOf(choices []string) string {
	if len(choices) == 1 {
		return "; " + choices[0]
	}
	return List(choices[0], choices[1:]...)
}

// Without removes the alternatives that contain part from a text that ends with a List, unless none would remain.
func Without(text, part string) string {
	cause, list, _ := strings.Cut(text, "; "+heading+item)
	choices := slices.DeleteFunc(strings.Split(list, item), func(choice string) bool { return Has(choice, part) })
	if list == "" || len(choices) == 0 {
		return text
	}
	return cause + OneOf(choices)
}

// Then puts an indented text below the line of advice that contains part, if there is one.
func Then(text, part, further string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if isAdvice(line, part) {
			lines[i] += nested + strings.ReplaceAll(further, "\n", nested)
		}
	}
	return strings.Join(lines, "\n")
}

// Has reports whether a line of advice contains part. What Then has added does not count.
func Has(text, part string) bool {
	return slices.ContainsFunc(strings.Split(text, "\n"), func(line string) bool { return isAdvice(line, part) })
}

func isAdvice(line, part string) bool {
	return strings.Contains(line, part) && !strings.HasPrefix("\n"+line, nested)
}

// Cause returns a problem without its advice.
func Cause(problem string) string {
	cause, _, _ := strings.Cut(problem, "; ")
	return cause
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
