package supervise

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/job/describe"
)

// goExitStatus is the exit status of a Go program that panics or has invalid flags. Jobs built with older versions of
// Weir also use it for invalid settings and topologies.
const goExitStatus = 2

// runtimeFault matches the first line that the Go runtime prints when it terminates a program.
var runtimeFault = regexp.MustCompile(`^(panic: |fatal error: |SIG[A-Z]+: )`)

// exitCause holds the lines of a process's output that explain why it exited.
type exitCause struct {
	last  string // last non-empty line
	fault string // first line that matches runtimeFault, if any
}

func (e *exitCause) observe(line string) {
	text := strings.TrimSpace(line)
	if text == "" {
		return
	}
	e.last = text
	if e.fault == "" && runtimeFault.MatchString(line) {
		e.fault = text
	}
}

// isConfigError reports whether the process exited because of invalid settings or an invalid topology, in which case a
// restart would fail too.
func (e *exitCause) isConfigError(status int) bool {
	return status == describe.ExitConfig || status == goExitStatus && e.fault == ""
}

// reason returns the runtime fault, the logged error or the last line of output, in that order of preference.
func (e *exitCause) reason() string {
	if e.fault != "" {
		return e.fault
	}
	if text, ok := parseStoppedLine(e.last); ok {
		return text
	}
	return e.last
}

// parseStoppedLine extracts the error from the last line that a failing job logs. The format must stay compatible with
// job binaries built with older versions of Weir.
func parseStoppedLine(line string) (text string, ok bool) {
	_, text, ok = strings.Cut(strings.TrimSpace(line), " level=ERROR msg=stopped error=")
	if plain, err := strconv.Unquote(text); err == nil {
		text = plain
	}
	return text, ok
}
