package database

import (
	"context"
	"errors"
	"log/slog"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// An outageError is a failure of a database call that a running sink would retry.
type outageError struct{ error }

func (e outageError) Unwrap() error { return e.error }

// classify marks the result of a database call for RetryOutages.
func classify(err error) error {
	if err == nil || isFatal(err) || errors.Is(err, flow.ErrFenced) {
		return err
	}
	return outageError{err}
}

// RetryOutages repeats attempt for as long as it fails because the database of a sink is unavailable. Each attempt needs its own claims.
func RetryOutages(ctx context.Context, log *slog.Logger, sink *graph.Node, attempt func() error) error {
	backoff, logged := sleep.Backoff{Min: minBackoff, Max: maxBackoff}, ""
	for {
		err := attempt()
		if _, isOutage := errors.AsType[outageError](err); !isOutage || ctx.Err() != nil {
			return err
		}
		if err.Error() != logged {
			logged = err.Error()
			log.Warn("waiting for a sink database to become available", "into", sink.Name, "error", err)
		}
		if err := backoff.Wait(ctx); err != nil {
			return err
		}
	}
}
