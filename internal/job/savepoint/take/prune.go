package take

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

func prune(ctx context.Context, job *command.Job, r Request) error {
	if r.Keep < 1 {
		return fmt.Errorf("invalid --keep %d: at least one savepoint must be kept", r.Keep)
	}
	entries, err := savepoint.List(ctx, r.Location)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Status == savepoint.Corrupt || e.Status == savepoint.Newer {
			newProgress(job.Progress).printf("warning: not pruned: %s", e.Problem)
		}
	}
	expired := savepoint.Expired(entries, r.Keep, time.Now())
	if len(expired) == 0 {
		fmt.Fprintln(job.Out, "nothing to delete")
		return nil
	}
	if err := writeEntries(job.Out, expired); err != nil {
		return err
	}
	if !r.Execute {
		fmt.Fprintf(job.Out, "\ndry run: add --execute to delete %d of %d savepoints\n", len(expired), len(entries))
		return nil
	}
	if err := verifyReplacements(ctx, job, entries, expired); err != nil {
		return fmt.Errorf("nothing was deleted, because a savepoint that would be kept could not be verified, so the older ones "+
			"may still be needed; if it is corrupt, delete its files, and prune again: %w", err)
	}
	for _, e := range expired {
		if err := e.Delete(ctx); err != nil {
			return err
		}
	}
	fmt.Fprintf(job.Out, "\ndeleted %d of %d savepoints\n", len(expired), len(entries))
	return nil
}

// verifyReplacements verifies the savepoints that replace the expired ones, so that an application's last usable one is never deleted.
// Those are the newest of each series that loses one, and any that is kept after its restore: the newer ones may be of a bad release.
func verifyReplacements(ctx context.Context, job *command.Job, entries, expired []savepoint.Entry) error {
	losesOne, isExpired, wasRestored := map[savepoint.Series]bool{}, map[string]bool{}, map[string]bool{}
	for _, e := range expired {
		losesOne[e.Series()], isExpired[e.ID] = true, true
	}
	hasNewer := map[savepoint.Series]bool{}
	for _, e := range slices.Backward(entries) { // a safety savepoint is newer than the one that replaced it
		if e.Status != savepoint.Complete {
			continue
		}
		if losesOne[e.Series()] && !isExpired[e.ID] && (!hasNewer[e.Series()] || wasRestored[e.ID]) {
			if _, err := verifyFiles(ctx, job, e.Location); err != nil {
				return err
			}
		}
		hasNewer[e.Series()], wasRestored[e.ReplacedBy] = true, true
	}
	return nil
}
