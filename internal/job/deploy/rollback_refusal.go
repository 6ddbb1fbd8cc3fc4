package deploy

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/storage/inventory"
)

const replayRemedy = "to return to the state from before the deployment, add --replay-outputs"

var proposedDrop = regexp.MustCompile(`set drop-state to ([^\s;]+)`)

// checkRollback refuses a rollback that cannot keep the present state. The code of an older binary cannot follow the remedies of the
// comparison, so the refusal has settings instead, and only those that were found to work.
func (d *deployment) checkRollback(ctx context.Context) error {
	drops, causes := d.lostState()
	for _, problem := range d.comparison.Problems {
		causes = append(causes, remedy.Cause(problem))
	}
	var detailed []string // Problems does not name the stores of a SQL job
	for _, change := range d.comparison.Changes {
		detailed = append(detailed, change.Problems...)
	}
	for _, problem := range append(detailed, d.comparison.Problems...) {
		if m := proposedDrop.FindStringSubmatch(problem); m != nil && !slices.Contains(drops, m[1]) {
			drops = append(drops, m[1])
		}
	}
	if len(causes) == 0 || d.control.Restoring != nil {
		return d.comparison.Err()
	}
	var choices []string
	if flags, ok := d.replayFlags(ctx); ok {
		choices = append(choices, replayRemedy+flags)
	} else if d.undone.Backup != "" {
		causes = append(causes, fmt.Sprintf(`savepoint %s cannot be restored as it is, which "streamrun restore" explains`, d.undone.Backup))
	}
	if len(drops) > 0 && d.acceptsDrops(ctx, drops) {
		choices = append(choices, "to accept that, set drop-state to "+strings.Join(drops, ","))
	}
	choices = append(choices, `deploy the older code as a new release, with the changes that "streamrun plan" prints for it`)
	return refusef("%s\ncannot roll back %s on the present state%s", strings.Join(causes, "\n"), d.undone.ID, remedy.OneOf(choices))
}

// lostState lists the state that a rollback needs, but the deployment has dropped. An ordinary release may add an empty store, but this
// one expects its rows.
func (d *deployment) lostState() (entries, causes []string) {
	c := d.comparison
	for _, entry := range c.Added {
		store, field, _ := strings.Cut(entry, ":")
		i := slices.IndexFunc(c.Changes, func(change inventory.Change) bool {
			return change.Role == inventory.Changelog && change.Node != nil && change.Node.Name == store && change.Action != inventory.Backfilled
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
	return err == nil && report.Verdict != inventory.Refused
}
