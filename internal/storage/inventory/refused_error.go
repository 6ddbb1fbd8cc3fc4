package inventory

import "github.com/weirstream/weir/internal/sys/errclass"

// A RefusedError says that a topology cannot run on the existing state. Starting it again does not help, unless the state is being
// restored.
type RefusedError struct {
	Err       error
	Restoring bool
}

func (e *RefusedError) Error() string { return e.Err.Error() }
func (e *RefusedError) Unwrap() error { return e.Err }

// Is gives the error its public class.
func (e *RefusedError) Is(target error) bool {
	if e.Restoring {
		return target == errclass.ErrTryAgain
	}
	return target == errclass.ErrRefused
}

// RestoreRemedy says how to rewrite the internal topics for a change that a deployment refuses or does not find.
const RestoreRemedy = `run "streamrun savepoint take" with the previous version, then "streamrun restore" with this one`

// LostOffsetsRemedies lists what to do about an application whose committed offsets are gone: how to keep its state, and the
// given alternatives.
func LostOffsetsRemedies(others ...string) []string {
	const withoutSavepoint = `to keep the state without a savepoint, run "streamrun savepoint take --no-offsets" and then ` +
		`"streamrun restore --sources FILE", with --watermark TIME if the job has windows, timers or expiring rows`
	return append([]string{`to keep the state, run "streamrun restore" with an earlier savepoint`, withoutSavepoint}, others...)
}
