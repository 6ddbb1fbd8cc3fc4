package changeplan

import (
	"context"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/topics"
)

// CheckInFlight refuses a backfill if the application is stopped with records in flight. The side run could never reach its position.
func CheckInFlight(ctx context.Context, job *command.Job, k *topics.Manager, c *releasecheck.Comparison) error {
	if c.Verdict != releasecheck.NeedsBackfill || !c.BackfillDrains() {
		return nil
	}
	if running, err := k.HasMembers(ctx); err != nil || running {
		return err
	}
	return RefuseInFlight(ctx, job, c)
}

// RefuseInFlight is CheckInFlight for an application that is known to have stopped.
func RefuseInFlight(ctx context.Context, job *command.Job, c *releasecheck.Comparison) error {
	found, err := take.FindInFlight(ctx, job)
	if found != "" {
		cause := "cannot backfill: the application is stopped, and " + found
		c.Refuse(remedy.Problem{Cause: cause, Remedies: []remedy.Remedy{remedy.RunToDrain.With()}})
	}
	return err
}
