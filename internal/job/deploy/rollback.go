package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// findUndone finds the deployment that a rollback undoes. The setting stays in a manifest after the rollback, and then has no effect.
func (d *deployment) findUndone() error {
	c, id := d.control, d.opts.Rollback
	switch last, pending := c.Deployed, c.Deploying; {
	case id == "":
		return nil
	case last != nil && last.ID == id:
		d.undone = last
	case pending != nil && (c.Restoring != nil || len(c.StaleSinks) > 0) && (pending.ID == id || pending.Undoes == id):
		d.undone = &inventory.Deployment{ID: id, Backup: pending.Backup, Previous: c.Started}
		if pending.Undoes == id {
			d.undone.Previous = slices.Concat(c.Started, pending.Resumes)
		}
	case last != nil && last.Undoes == id && d.opts.ReplayOutputs && last.UndoneBackup != "":
		d.undone = &inventory.Deployment{ID: id, Backup: last.UndoneBackup, Previous: c.Started}
	case last != nil && last.Undoes == id, d.opts.AtStartup && d.isKnown():
		d.opts.Rollback, d.opts.ReplayOutputs, d.opts.ReplayInto = "", false, nil
		return nil
	case last == nil:
		return refusef("cannot roll back %q: no deployment has completed since the last restore; remove the setting rollback", id)
	default:
		return refusef("cannot roll back %q: the last deployment is %s"+remedy.List(
			"to deploy this release, remove the setting rollback",
			"to undo the last deployment, set rollback to its ID",
			"to go back further, "+remedy.RestoreEarlier,
		), id, last.ID)
	}
	switch {
	case d.opts.ReplayOutputs && d.undone.Backup == "":
		return refusef("deployment %s took no savepoint; roll back without replay-outputs, or restore another savepoint", id)
	case d.opts.ReplayOutputs:
	case d.undone.Release == d.job.Release:
		return refusef("deployment %s has deployed this release, which cannot undo it; roll back with the previous release", id)
	default:
		declared, expanded := *d.job.Plan, *d.topics.Plan
		declared.Dropped = slices.Concat(declared.Dropped, d.undone.Added)
		d.job.Plan, d.topics.Plan, expanded.Dropped = &declared, &expanded, declared.Dropped
	}
	return nil
}

// previousBuilds returns the releases that may run again after a rollback that starts no instance. Its binary can differ from the one that
// was replaced, for example if it was built again from the same source, and then nothing would run. The plan holds for every build with
// the same topology, and these could all run before the deployment.
func (d *deployment) previousBuilds() []string {
	return slices.DeleteFunc(slices.Clone(d.undone.Previous), func(release string) bool {
		return !inventory.SameTopology(d.job.Release, release)
	})
}

// undoneRevisions returns, by changelog, the revisions to which a rollback lowers the stores. Once the older functions have written to a
// corrected store, its backfill is due again.
func (d *deployment) undoneRevisions() map[string]int {
	lower := map[string]int{}
	for _, c := range d.comparison.Changes {
		if d.undone != nil && c.Node != nil && d.comparison.Next.Topics[c.Topic].Revision > c.Node.Backfill.Revision {
			lower[c.Topic] = c.Node.Backfill.Revision
		}
	}
	return lower
}

// undoneCorrections returns the sinks that have the rows of a backfill which a rollback undoes. The older release may map or filter the
// same table in another way.
func (d *deployment) undoneCorrections() []*graph.Node {
	if d.undone == nil {
		return nil
	}
	plan, stores := d.topics.Plan, d.undoneRevisions()
	isUndone := func(n *graph.Node) bool {
		_, ok := stores[plan.ChangelogTopic(n)]
		return ok && n.Kind == graph.Stateful
	}
	return slices.DeleteFunc(plan.CopiesOfTables(), func(sink *graph.Node) bool {
		revision, isDeployed := d.deployed.Sink(inventory.SinkKey(sink))
		return !isDeployed || revision <= sink.Backfill.Revision && !slices.ContainsFunc(plan.Upstream(sink), isUndone)
	})
}

// correctStaleSinks follows a restore, which completes the deployment only if it leaves no stale sinks.
func (d *deployment) correctStaleSinks(ctx context.Context) error {
	rest := &deployment{job: d.job, opts: d.opts, topics: d.topics, lease: d.lease, dir: d.dir}
	err := d.retry(ctx, func() error { _, err := rest.readInventory(ctx); return err })
	if err != nil || !rest.control.IsHeldBy(d.lease.current().Holder) {
		return err
	}
	if err := rest.backfillStopped(ctx); err != nil {
		return fmt.Errorf("the state is rolled back, but these sinks keep the rows of the undone backfill: %s: %w%s",
			strings.Join(rest.control.StaleSinks, ", "), err, remedy.List("remove the cause, and roll back again",
				"to leave a sink as it is, roll back again with its name in the setting drop-state"))
	}
	return nil
}

// backfillStopped runs the backfill that is due, for an application that the deployment has already stopped and saved.
func (d *deployment) backfillStopped(ctx context.Context) (err error) {
	if d.topics, err = changeplan.Connect(ctx, &d.job); err != nil { // the restore has replaced topics
		return err
	}
	defer d.topics.Client.Close()
	if err := d.retry(ctx, func() (err error) { d.comparison, err = d.topics.Compare(ctx); return err }); err != nil {
		return err
	}
	if err := d.comparison.Err(); err != nil {
		return err
	} else if d.comparison.Backfill == nil {
		return d.lease.complete(ctx)
	}
	if err := d.startSideRun(ctx); err != nil {
		return err
	}
	handover, err := d.writeHandover(ctx, d.opts.Dest)
	if d.side.Stop(); err != nil {
		return err
	}
	return d.restoreHandover(ctx, handover.Location)
}

func (d *deployment) replayOptions() restore.Options {
	return restore.Options{
		Savepoint: d.undone.Backup, Backup: d.opts.Dest, Again: true, ReplayOutputs: true, ReplayInto: d.opts.ReplayInto, DropUnused: true,
	}
}

// restoreBackup is the rollback that returns to the state from before a deployment.
func (d *deployment) restoreBackup(ctx context.Context) error {
	opts := d.replayOptions()
	d.report(ctx, "prepare", "checking savepoint "+opts.Savepoint)
	if err := d.restore(ctx, opts); err != nil {
		return err
	}
	if err := d.leaveGroup(ctx); err != nil {
		return err
	}
	if err := d.stop(ctx); err != nil {
		return err
	}
	d.report(ctx, "rewrite", "restoring savepoint "+opts.Savepoint)
	opts.Execute = true
	return d.restore(ctx, opts)
}
