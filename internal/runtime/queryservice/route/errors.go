package route

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/query"
)

// errNoEndpoint means that an instance has no query server configured.
var errNoEndpoint = query.ErrNoEndpoint

// errNoGroup means that the brokers did not report which instance owns a partition.
var errNoGroup = errors.New("cannot fetch the consumer group's assignment from the brokers")

// UnavailableError means that no instance served a partition before the timeout. It wraps query.ErrNotReady, so callers
// may retry.
type UnavailableError struct {
	Store     string
	Partition int32
	Waited    time.Duration
	Cause     error // error of the last attempt that the deadline did not cut short, if there was one
}

// Error names a reason only if the router knows it. An instance that hosts the partition gives its own reason in Cause.
func (e *UnavailableError) Error() string {
	what := "is not available"
	switch {
	case errors.Is(e.Cause, errUnreachable):
		what = "is on an unreachable instance, and will be reassigned if that has failed"
	case errors.Is(e.Cause, errNoOwner), errors.Is(e.Cause, query.ErrNotLocal):
		what = "is moving to another instance"
	}
	return fmt.Sprintf("partition %d of store %s %s; retry the query (waited %v: %v)",
		e.Partition, e.Store, what, e.Waited.Round(time.Millisecond), e.Cause)
}

// Unwrap returns query.ErrNotReady and the cause.
func (e *UnavailableError) Unwrap() []error { return []error{query.ErrNotReady, e.Cause} }

// Outcome classifies a finished query for metrics.
type Outcome string

// Query outcomes, used as metric label values.
const (
	Answered Outcome = "answered"
	Moving   Outcome = "moving" // no instance served the partition in time
	Refused  Outcome = "refused"
	Busy     Outcome = "busy"
	Failed   Outcome = "failed"
)

// IsBusy reports whether a query has failed because of the other queries in progress.
func IsBusy(err error) bool { return errors.Is(err, ErrBusy) || errors.Is(err, query.ErrNoMemory) }

func outcomeOf(err error) Outcome {
	switch {
	case err == nil:
		return Answered
	case IsBusy(err):
		return Busy
	case errors.Is(err, query.ErrNotReady):
		return Moving
	case errors.Is(err, query.ErrUnknownStore), errors.Is(err, query.ErrRejected):
		return Refused
	}
	return Failed
}
