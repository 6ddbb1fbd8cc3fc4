package command

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
)

// ReportFailure is the environment variable that makes a job binary report the error that ends it as a Failure.
const ReportFailure = "WEIR_REPORT_FAILURE"

// failurePrefix begins the line of standard error that holds a Failure as JSON.
const failurePrefix = "weir-failure "

// A Failure is the error that ends a job binary, as a value. The binary reports it immediately before it prints or logs that error in
// its usual way, so a caller that shows the Failure itself can omit the output that follows.
type Failure struct {
	Message string `json:"message"`
	// Line and Column are set for a mistake in the file of a SQL job. The binary has only a copy, so the caller adds the file's name.
	Line   int `json:"line,omitempty"`
	Column int `json:"column,omitempty"`
}

// FailureOf returns the Failure for an error without a position.
func FailureOf(err error) Failure {
	return Failure{Message: fmt.Sprint(err)} // like slog, it survives an Error method that panics
}

// Report writes f to the standard error of the process, if the caller has asked for that.
func (f Failure) Report(stderr io.Writer) {
	if os.Getenv(ReportFailure) == "" {
		return
	}
	encoded, _ := json.Marshal(f) // strings and numbers cannot fail
	fmt.Fprintf(stderr, "%s%s\n", failurePrefix, encoded)
}

// CutFailure returns the Failure in the standard error of a job binary, and the output before it. Without a Failure, that is all output.
func CutFailure(stderr string) (before string, f Failure, ok bool) {
	start := 0
	for line := range strings.Lines(stderr) {
		if encoded, found := strings.CutPrefix(line, failurePrefix); found && json.Unmarshal([]byte(encoded), &f) == nil {
			return stderr[:start], f, true
		}
		start += len(line)
	}
	return stderr, Failure{}, false
}
