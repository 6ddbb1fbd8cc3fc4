package restore

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// backupPlan says how step 2 preserves the state that is replaced. dest is empty if it takes no savepoint; existing is then the
// savepoint that already holds that state, if any.
func (r *restore) backupPlan() (dest, existing, text string) {
	switch mark := r.target.control.Restoring; {
	case r.manifest.Handover != nil:
		return "", r.manifest.Handover.Backup, "taken by the deployment: " + r.manifest.Handover.Backup
	case mark != nil && mark.Backup != "":
		return "", mark.Backup, "taken by the unfinished restore: " + mark.Backup
	case mark != nil:
		return "", "", "none; the unfinished restore took none"
	case len(r.target.internal) == 0 && len(r.target.committed) == 0:
		return "", "", "not needed; the application has no state"
	case r.hasNothingNew(&r.target):
		return "", savepoint.Absolute(r.saved.Location), "not needed; the application has not changed since this savepoint"
	case r.opts.NoBackup:
		return "", "", "none (--no-backup); the present state will be lost"
	}
	if dest = r.opts.Backup; dest == "" {
		dest = savepoint.DestOf(r.saved.Location)
	}
	return dest, "", "will be written to " + dest
}

// backUp is step 2.
func (r *restore) backUp(ctx context.Context) error {
	r.step(2, "preserving the present state")
	if err := r.requireEmptyGroup(ctx); err != nil {
		return err
	}
	dest, existing, _ := r.backupPlan()
	if r.mark.Backup = existing; dest != "" {
		if err := r.abortTransactions(ctx); err != nil { // an open transaction would make the cut fail
			return err
		}
		taken, err := take.Take(ctx, r.job, take.Options{
			Dest: dest, Lease: requestTimeout, AnyRelease: true, NoOffsets: true, ReplacedBy: r.manifest.ID,
		})
		if err != nil {
			return fmt.Errorf("cannot take the safety savepoint (a backup of the state that the restore replaces): %w"+remedy.List(
				"if its location cannot be written, choose another with --backup",
				"if you will not need the present state again, add --no-backup",
			), err)
		}
		r.mark.Backup = savepoint.Absolute(taken.Location)
		fmt.Fprintf(r.job.Progress, "safety savepoint: %s\n", r.mark.Backup)
	}
	return r.reach(AfterBackup)
}
