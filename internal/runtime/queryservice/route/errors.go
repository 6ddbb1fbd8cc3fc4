package route

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/query"
)

// errNoEndpoint means that an instance has no query server configured.
var errNoEndpoint = query.ErrNoEndpoint

// UnavailableError means that no instance served a partition before the timeout. It wraps query.ErrNotReady, so callers
// may retry.
type MovingError struct {
	Store     string
	Partition int32
	Waited    time.Duration
	Why       error // error of the last attempt
}

func (e *MovingError) Error() string {
	what := "is moving to another instance and should be available in about a second"
	if errors.Is(e.Why, errUnreachable) {
		what = "is on an unreachable instance and will be reassigned once the group detects the failure"
	}
	return fmt.Sprintf("partition %d of store %s %s; retry the query (waited %v: %v)",
		e.Partition, e.Store, what, e.Waited.Round(time.Millisecond), e.Why)
}

// Unwrap returns query.ErrNotReady and the error of the last attempt.
func (e *MovingError) Unwrap() []error { return []error{query.ErrNotReady, e.Why} }

// Outcome classifies a finished query for metrics.
type Result string

// Query outcomes, used as metric label values.
const (
	Answered Result = "answered"
	Moving   Result = "moving" // no instance served the partition in time
	Refused  Result = "refused"
	Busy     Result = "busy"
	Failed   Result = "failed"
)

func outcomeOf(err error) Result {
	switch {
	case err == nil:
		return Answered
	case errors.Is(err, ErrBusy):
		return Busy
	case errors.Is(err, query.ErrNotReady):
		return Moving
	case errors.Is(err, query.ErrUnknownStore), errors.Is(err, query.ErrRefused):
		return Refused
	}
	return Failed
}
