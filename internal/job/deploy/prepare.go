package deploy

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/backfill"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// checkSerdes keeps the deployed release from being replaced by one that cannot start, as with an incompatible schema. The command may
// run where the registry is unreachable, so that is no reason to fail.
func (d *deployment) checkSerdes(ctx context.Context) error {
	err := d.job.Plan.Prepare(ctx, true)
	if flow.IsTransient(err) {
		fmt.Fprintf(d.job.Progress, "warning: the schemas of the release could not be checked: %v\n", err)
		return nil
	}
	return err
}

// startSideRun discards the side run of another backfill, and sets d.side if the release needs one.
func (d *deployment) startSideRun(ctx context.Context) error {
	c := d.comparison
	if earlier := d.control.SideRun; earlier != nil && !backfill.HasBegun(d.topics.Plan, c) {
		d.report(ctx, "prepare", "discarding the unfinished backfill "+earlier.App)
		if err := d.retry(ctx, func() error { return backfill.Discard(ctx, d.topics, earlier) }); err != nil {
			return err
		}
		if err := d.lease.setSideRun(ctx, nil); err != nil {
			return err
		}
	}
	if c.Backfill == nil {
		return nil
	}
	if err := d.checkDrainable(ctx); err != nil {
		return err
	}
	side, err := backfill.New(ctx, &d.job, d.topics, c)
	if err != nil {
		return err
	}
	if err := errors.Join(d.checkDest(ctx), d.retry(ctx, func() error { return d.job.Plan.Prepare(ctx, false) })); err != nil {
		return err
	}
	if err := d.lease.setSideRun(ctx, side.Record()); err != nil {
		return err
	}
	d.report(ctx, "backfill", "starting the side run "+side.Record().App)
	if err := side.Start(ctx, d.dir, func(progress string) { d.report(ctx, d.lease.current().Step, progress) }); err != nil {
		return err
	}
	d.side = side
	return nil
}

// checkDest finds a destination that cannot be written before a backfill has taken hours.
func (d *deployment) checkDest(ctx context.Context) error {
	probe, err := savepoint.CreateHandover(d.opts.Dest, d.lease.current().ID)
	if err != nil {
		return err
	}
	defer func() { _ = probe.Delete(ctx) }() // credentials that may only write are sufficient
	return probe.CheckWritable(ctx)
}

// prepare is step 2. The savepoint follows the backfill, so that a rollback repeats as little as possible.
func (d *deployment) prepare(ctx context.Context) error {
	if err := d.follow(ctx); err != nil {
		return err
	}
	if err := d.reach(AfterFollow); err != nil {
		return err
	}
	if !d.job.ExactlyOnce {
		d.report(ctx, "prepare", "an at-least-once job can be saved only while it is stopped")
		return nil
	}
	if err := d.backUp(ctx); err != nil {
		return err
	}
	if d.mustRewrite() && d.side == nil {
		if err := d.rehearse(ctx); err != nil {
			return err
		}
	}
	return d.reach(AfterSavepoint)
}

// follow lets the side run catch up, if there is one.
func (d *deployment) follow(ctx context.Context) error {
	if d.side == nil {
		return nil
	}
	d.report(ctx, "backfill", "catching up with the deployed release")
	if err := d.side.Follow(ctx); err != nil {
		return err
	}
	return d.lease.setSideRun(ctx, d.side.Record())
}

// backUp takes the savepoint for a rollback, unless the application has never run.
func (d *deployment) backUp(ctx context.Context) error {
	offsets, err := d.topics.Admin.FetchOffsets(ctx, d.job.Plan.App)
	if err == nil && len(offsets) == 0 || errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	d.report(ctx, "prepare", "taking a savepoint in "+d.opts.Dest)
	if err := d.abortOrphans(ctx); err != nil {
		return err
	}
	job, opts := d.quietJob(), d.takeOptions()
	job.Progress, opts.Dest = d.job.Progress, d.opts.Dest
	saved, err := take.Take(ctx, job, opts)
	if err != nil {
		return fmt.Errorf("cannot take the savepoint for a rollback: %w", err)
	}
	return d.lease.update(ctx, func(r *inventory.Deployment) { r.Backup = savepoint.Absolute(saved.Location) })
}

// takeOptions returns the options for a savepoint in the scratch space. All savepoints share one copy of the changelogs.
func (d *deployment) takeOptions() take.Options {
	return take.Options{Dest: d.dir, Dir: d.dir, AnyRelease: true, Deployment: d.lease.current().ID, Lease: take.DefaultDrainLease}
}

// rehearse runs the checks and conversions of step 4 on the running application, so that a row that cannot be migrated stops nothing.
func (d *deployment) rehearse(ctx context.Context) error {
	d.report(ctx, "prepare", "checking the conversion of the state")
	if _, err := d.awaitLowLag(ctx); err != nil {
		return err
	}
	handover, err := d.writeHandover(ctx, d.dir)
	if err != nil {
		return err
	}
	defer func() { _ = handover.Delete(ctx) }() // the scratch space is removed in the end
	return restore.Run(ctx, d.quietJob(), restore.Options{Savepoint: handover.Location})
}
