package route

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/query"
)

// errSilent says that an instance was not told to answer questions.
var errSilent = query.ErrNoEndpoint

// A MovingError says that nobody answered for a partition, for as long as was waited. It wraps query.ErrNotReady: to ask again is
// worth it.
type MovingError struct {
	Store     string
	Partition int32
	Waited    time.Duration
	Why       error // of the last try
}

func (e *MovingError) Error() string {
	what := "is moving to another instance; it answers in about a second"
	if errors.Is(e.Why, errAway) {
		what = "is with an instance that does not answer; another has it soon after the group has noticed"
	}
	return fmt.Sprintf("partition %d of store %s %s: ask again (waited %v: %v)",
		e.Partition, e.Store, what, e.Waited.Round(time.Millisecond), e.Why)
}

// Unwrap makes it a query.ErrNotReady.
func (e *MovingError) Unwrap() []error { return []error{query.ErrNotReady, e.Why} }

// A Result is how a question ended, for metrics.
type Result string

// The results.
const (
	Answered Result = "answered"
	Moving   Result = "moving" // nobody answered for the partition
	Refused  Result = "refused"
	Busy     Result = "busy"
	Failed   Result = "failed"
)

func resultOf(err error) Result {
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
