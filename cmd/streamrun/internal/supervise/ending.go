package supervise

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/job/describe"
)

// goStatus is what Go's runtime ends a program with that panics, and package flag
// one whose flags are wrong. Jobs made with older versions of Weir end with it for
// all that is wrong with their settings or topology.
const goStatus = 2

// fault is how the last words begin of a program that Go's runtime ends.
var fault = regexp.MustCompile(`^(panic: |fatal error: |SIG[A-Z]+: )`)

// An ending is what a process said before it ended.
type ending struct {
	last  string // line
	fault string // line in which Go's runtime says why it ends the program, if it does
}

func (e *ending) hear(line string) {
	text := strings.TrimSpace(line)
	if text == "" {
		return
	}
	e.last = text
	if e.fault == "" && fault.MatchString(line) {
		e.fault = text
	}
}

// isWrong says whether a process ended with a status because of its settings or
// topology, so that another one would end as well.
func (e *ending) isWrong(status int) bool {
	return status == describe.WrongSettings || status == goStatus && e.fault == ""
}

// why is the cause of the end, as far as the process said it.
func (e *ending) why() string {
	if e.fault != "" {
		return e.fault
	}
	if text, ok := stopped(e.last); ok {
		return text
	}
	return e.last
}

// stopped returns the error that a job logs as its last words.
func stopped(line string) (text string, ok bool) {
	_, text, ok = strings.Cut(strings.TrimSpace(line), " level=ERROR msg=stopped error=")
	if plain, err := strconv.Unquote(text); err == nil {
		text = plain
	}
	return text, ok
}
