package dbaccess

import (
	"errors"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// DataError reports that this program cannot encode, decode or apply the data of one aggregate. It says nothing about the
// request, which another release may accept or have accepted. A database sink treats it as permanent, so that other aggregates
// continue. Elsewhere it is not permanent, because a saga would take that for a refusal.
type DataError struct{ Err error }

func (e *DataError) Error() string { return e.Err.Error() }

// Is reports whether e wraps target. Together with As, it replaces Unwrap, which would expose a serde's use of stream.Permanent.
func (e *DataError) Is(target error) bool { return errors.Is(e.Err, target) }

// As finds the errors that e wraps, except for the mark of stream.Permanent.
func (e *DataError) As(target any) bool {
	_, permanent := target.(**flow.PermanentError)
	return !permanent && errors.As(e.Err, target)
}

// IsDataError reports whether err wraps a DataError.
func IsDataError(err error) bool {
	_, ok := errors.AsType[*DataError](err)
	return ok
}
