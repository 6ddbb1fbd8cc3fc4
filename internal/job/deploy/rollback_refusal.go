package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
)

// checkRollback refuses a rollback that cannot keep the present state. The code of an older binary cannot follow the remedies of the
// comparison, so the refusal has settings instead, and only those that were found to work.
func (d *deployment) checkRollback(ctx context.Context) error {
	drops, causes := d.lostState()
	problems := slices.Clone(d.comparison.Refusals)
	for _, p := range problems {
		causes = append(causes, p.Cause)
	}
	for _, change := range d.comparison.Changes { // only these name the stores of a SQL job
		problems = append(problems, change.Refusals...)
	}
	for _, p := range problems {
		if entry := proposedDrop(p); entry != "" && !slices.Contains(drops, entry) {
			drops = append(drops, entry)
		}
	}
	if len(causes) == 0 || d.control.Restoring != nil {
		return d.comparison.Err()
	}
	var choices []remedy.Remedy
	if flags, ok := d.replayFlags(ctx); ok {
		choices = append(choices, remedy.ReplayOutputs.With(flags))
	} else if d.undone.Backup != "" {
		causes = append(causes, fmt.Sprintf(`savepoint %s cannot be restored as it is, which "streamrun restore" explains`, d.undone.Backup))
	}
	if len(drops) > 0 && d.acceptsDrops(ctx, drops) {
		choices = append(choices, remedy.SetDropState.With(strings.Join(drops, ",")).For("to accept that"))
	}
	var errs []error
	for _, cause := range causes {
		errs = append(errs, remedy.Problem{Cause: cause})
	}
	choices = append(choices, remedy.DeployAsNew.With())
	errs = append(errs, remedy.Problem{Cause: fmt.Sprintf("cannot roll back %s on the present state", d.undone.ID), Remedies: choices})
	return &inventory.RefusedError{Err: errors.Join(errs...)}
}

// proposedDrop returns the entry of the setting drop-state that resolves a problem, or "".
func proposedDrop(p remedy.Problem) string {
	for _, r := range p.Remedies {
		if r.Kind == remedy.Drop || r.Kind == remedy.SetDropState {
			return r.Args[len(r.Args)-1].(string)
		}
	}
	return ""
}

// lostState lists the state that a rollback needs, but the deployment has dropped. An ordinary release may add an empty store, but this
// one expects its rows.
func (d *deployment) lostState() (entries, causes []string) {
	c := d.comparison
	for _, entry := range c.Added {
		store, field, _ := strings.Cut(entry, ":")
		i := slices.IndexFunc(c.Changes, func(change releasecheck.Change) bool {
			isStore := change.Role == inventory.Changelog && change.Node != nil && change.Node.Name == store
			return isStore && change.Action != releasecheck.Backfilled
		})
		if i < 0 || slices.Contains(d.job.Plan.Dropped, entry) {
			continue
		}
		effect := "would be empty"
		if field == "" && c.Changes[i].Stored != "" {
			effect = "may be out of date"
		}
		entries, causes = append(entries, entry), append(causes, fmt.Sprintf("the deployment has dropped %s, which %s", entry, effect))
	}
	return entries, causes
}

// replayFlags returns the further flags that --replay-outputs needs, and whether a dry run accepts them.
func (d *deployment) replayFlags(ctx context.Context) (flags string, ok bool) {
	opts := d.replayOptions()
	for _, n := range d.job.Plan.Nodes {
		if n.Kind == graph.Database {
			opts.ReplayInto = append(slices.Clip(opts.ReplayInto), n.Name)
			flags += " --replay-into " + n.Name
		}
	}
	if opts.Savepoint == "" {
		return flags, false
	}
	err := restore.Run(ctx, d.quietJob(), opts)
	if refused, ok := errors.AsType[*restore.RefusedError](err); ok && len(refused.Callers) > 0 {
		opts.ReplayInto = slices.Concat(opts.ReplayInto, refused.Callers)
		flags += " --replay-into " + strings.Join(refused.Callers, " --replay-into ")
		err = restore.Run(ctx, d.quietJob(), opts)
	}
	return flags, err == nil
}

func (d *deployment) acceptsDrops(ctx context.Context, drops []string) bool {
	plan := *d.topics.Plan
	plan.Dropped = slices.Concat(plan.Dropped, drops)
	report, err := changeplan.CompareWithKafka(ctx, d.topics.For(&plan))
	return err == nil && report.Verdict != releasecheck.Refused
}
