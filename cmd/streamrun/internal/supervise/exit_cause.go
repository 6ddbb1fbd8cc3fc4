package supervise

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/describe"
)

// goExitStatus is the exit status of a Go program that panics or has invalid flags. Jobs built with older versions of
// Weir also use it for invalid settings and topologies.
const goExitStatus = 2

// runtimeFault matches the first line that the Go runtime prints when it terminates a program.
var runtimeFault = regexp.MustCompile(`^(panic: |fatal error: |SIG[A-Z]+: )`)

// exitCause holds the lines of a process's output that explain why it exited.
type exitCause struct {
	last    string // last non-empty line
	fault   string // first line that matches runtimeFault, if any
	failure string // the error that has ended the job, if it has reported one
}

// A lineKind says what a line of a job's standard error is to the supervisor.
type lineKind int

const (
	ordinaryLine lineKind = iota
	reportLine            // holds a command.Failure
	failureLine           // repeats the failure for the reader of the log
)

func (e *exitCause) observe(line string) lineKind {
	if _, failure, ok := command.CutFailure(line); ok {
		e.failure = failure.Message
		return reportLine
	}
	if text := strings.TrimSpace(line); text != "" {
		e.last = text
	}
	if e.fault == "" && runtimeFault.MatchString(line) {
		e.fault = e.last
	}
	switch {
	case e.fault != "":
		return ordinaryLine
	case e.failure != "":
		return failureLine
	}
	if _, ok := olderFailure(line); ok {
		return failureLine
	}
	return ordinaryLine
}

// isConfigError reports whether the process exited because of invalid settings or an invalid topology, in which case a
// restart would fail too.
func (e *exitCause) isConfigError(status int) bool {
	return status == describe.ExitConfig || status == goExitStatus && e.fault == ""
}

// reason returns the runtime fault, the job's error or the last line of output, in that order of preference.
func (e *exitCause) reason() string {
	if text := cmp.Or(e.fault, e.failure); text != "" {
		return text
	}
	if text, ok := olderFailure(e.last); ok {
		return text
	}
	return e.last
}

// olderFailure extracts the error from the last line that an older job binary logs, which reports no command.Failure.
func olderFailure(line string) (text string, ok bool) {
	_, text, ok = strings.Cut(strings.TrimSpace(line), " level=ERROR msg=stopped error=")
	if plain, err := strconv.Unquote(text); err == nil {
		text = plain
	}
	return text, ok
}
