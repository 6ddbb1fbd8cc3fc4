// Package cli contains the code shared by streamrun's commands: exit codes, settings flags, broker connections,
// confirmation prompts and output formatting.
package cli

import "errors"

// Exit codes of streamrun.
const (
	ExitFailed = 1 // runtime failure
	ExitUsage  = 2 // invalid command line
)

// failure wraps a runtime error. All other errors are treated as usage errors.
type failure struct{ err error }

func (f *failure) Error() string { return f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

// Failed marks err as a runtime failure rather than a usage error. It returns nil if err is nil.
func Failed(err error) error {
	if err == nil {
		return nil
	}
	return &failure{err}
}

// IsFailure reports whether err was marked as a runtime failure by Failed.
func IsFailure(err error) bool {
	var f *failure
	return errors.As(err, &f)
}
