package engine

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/sys/errclass"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// Retry timing for serde dependencies, such as a schema registry, at startup.
const (
	serdeTimeout     = time.Minute
	serdeBackoff     = 500 * time.Millisecond
	serdeLogInterval = 10 * time.Second
)

// prepareSerdes prepares the serdes of all topics, retrying transient errors for up to serdeTimeout. A job with SQL waits without a limit,
// as it does for its databases. A dry run registers no schemas.
func (e *Engine) prepareSerdes(ctx context.Context, dry bool) error {
	e.health.setPhase("for its serdes")
	start, lastLogged := time.Now(), time.Time{}
	for {
		err := e.declared.Prepare(ctx, dry)
		switch {
		case err != nil && ctx.Err() != nil:
			return ctx.Err()
		case !flow.IsTransient(err):
			return err
		case time.Since(start) > serdeTimeout && len(e.declared.SQL) == 0:
			return errclass.TryAgain(fmt.Errorf("a service that the serdes depend on, such as a schema registry, is still unavailable "+
				"after %v; check that service, and try again: %w", serdeTimeout, err))
		}
		if time.Since(lastLogged) > serdeLogInterval {
			lastLogged = time.Now()
			e.cfg.Log.Warn("startup is waiting for a service that the serdes depend on, such as a schema registry; retrying", "error", err)
		}
		if err := sleep.For(ctx, serdeBackoff); err != nil {
			return err
		}
	}
}
