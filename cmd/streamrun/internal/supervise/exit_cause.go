package supervise

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/describe"
)

// goExitStatus is the exit status of a Go program that panics or has invalid flags.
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
	if e.fault == "" && e.failure != "" {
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
func (e *exitCause) reason() string { return cmp.Or(e.fault, e.failure, e.last) }
