package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/backfill"
	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/sagacheck"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sink/database"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/storage/topics"
)

// A deployment is one attempt. Its methods run on one goroutine.
type deployment struct {
	job    command.Job // with the drops of a rollback
	opts   Options
	topics *topics.Manager

	// Set by plan.
	control    inventory.Control
	deployed   *inventory.Outline       // nil if the deployed release has not recorded one
	undone     *inventory.Deployment    // what a rollback undoes
	comparison *releasecheck.Comparison // nil if a savepoint is restored
	sagas      sagacheck.Checker

	// Set while the lease is held.
	lease     *lease
	dir       string // scratch space
	side      *backfill.Run
	alignment take.Alignment // of the last drain
}

// Run deploys the job's release, unless it is deployed. It returns the deployment, or nil if it had nothing to do. If the release cannot
// use the state, the error is an *inventory.RefusedError.
func Run(ctx context.Context, job *command.Job, opts Options) (*inventory.Deployment, error) {
	if err := opts.Check(); err != nil {
		return nil, err
	}
	for {
		d := &deployment{job: *job, opts: opts}
		if done, err := d.run(ctx); !errors.Is(err, errOutdated) && !errors.Is(err, backfill.ErrOutgrown) {
			return done, err
		}
	}
}

// RunCommand is Run for "streamrun deploy".
func RunCommand(ctx context.Context, job *command.Job, opts Options) error {
	var err error
	if job.PrepareCaptures != nil {
		err = job.PrepareCaptures(ctx, opts.Rollback != "")
	}
	if err == nil {
		_, err = Run(ctx, job, opts)
	}
	if _, refused := errors.AsType[*inventory.RefusedError](err); refused {
		fmt.Fprintf(job.Progress, "error: %v\n", err)
		return command.Exit(describe.ExitConfig)
	}
	return err
}

func (d *deployment) run(ctx context.Context) (_ *inventory.Deployment, err error) {
	if d.topics, err = changeplan.Connect(ctx, &d.job); err != nil {
		return nil, err
	}
	defer d.topics.Client.Close()
	var needed bool
	if err := d.retry(ctx, func() (err error) { needed, err = d.plan(ctx); return err }); err != nil || !needed {
		return nil, err
	}
	if err := d.checkSerdes(ctx); err != nil {
		return nil, err
	}
	tables := database.ViewCheck{Plan: d.job.Plan, Admin: d.topics.Admin, Log: d.job.Log}
	if err := tables.Await(ctx); err != nil {
		return nil, err
	}
	if err := d.refuseEmptiedTables(ctx, tables); err != nil {
		return nil, err
	}
	if err := d.retry(ctx, func() error { return d.topics.CreateInventory(ctx) }); err != nil {
		return nil, err
	}
	held, err := d.acquire(ctx, d.newRecord())
	if err != nil {
		return nil, err
	}
	if err := d.lease.end(held, d.execute(held)); err != nil {
		return nil, fmt.Errorf("deployment %s has failed: %w", d.lease.current().ID, err)
	}
	done := d.lease.current()
	fmt.Fprintf(d.job.Out, "Deployment %s is complete.\n", done.ID)
	for _, t := range d.staleTables() {
		fmt.Fprintf(d.job.Out, "It has not corrected table %s, which keeps its old rows. To get the past results, %s.\n",
			t.Sink.Name, remedy.NewTable.In(remedy.SQL))
	}
	if done.Undoes == "" && done.Backup != "" {
		fmt.Fprintf(d.job.Out, "To undo it, deploy the previous release with --rollback %s\n", done.ID)
	}
	if len(done.Resumes) > 0 {
		fmt.Fprintf(d.job.Out, "These releases may run again: %s\n", strings.Join(done.Resumes, ", "))
	} else if d.undone != nil && !d.opts.startsInstances() && !d.isKnown() {
		fmt.Fprintln(d.job.Out, "No instance resumes, because the previous release has another topology or version of Weir than this "+
			"binary. Start this binary in its place.")
	}
	return &done, nil
}

func (d *deployment) staleTables() []releasecheck.StaleTable {
	if d.comparison == nil {
		return nil
	}
	return d.comparison.StaleTables
}

// refuseEmptiedTables refuses a backfill that is to refill an empty table, but cannot write to it.
func (d *deployment) refuseEmptiedTables(ctx context.Context, tables database.ViewCheck) error {
	for _, t := range d.staleTables() {
		if !t.IsRequested {
			continue
		}
		if isEmptied, err := tables.HasLostRows(ctx, t.Sink); err != nil {
			return err
		} else if isEmptied {
			return &inventory.RefusedError{Err: t.Refusal("lacks the results that were written to it")}
		}
	}
	return nil
}

// newRecord continues an interrupted deployment of the same release, so that its ID stays valid.
func (d *deployment) newRecord() inventory.Deployment {
	r := inventory.Deployment{ID: savepoint.NewID(time.Now()), Release: d.job.Release, Undoes: d.opts.Rollback}
	if last := d.control.Deploying; last != nil && last.Release == r.Release && last.Undoes == r.Undoes {
		r = *last
	}
	if d.comparison != nil {
		r.Added = d.comparison.Added
	}
	if d.undone != nil && d.opts.ReplayOutputs {
		r.Backup, r.UndoneBackup = d.undone.Backup, ""
	} else if d.undone != nil {
		r.UndoneBackup = d.undone.Backup
	}
	if d.undone != nil && !d.opts.startsInstances() {
		r.Resumes = d.previousBuilds()
	}
	r.Stop = d.control.Restoring != nil
	return r
}

func (d *deployment) execute(ctx context.Context) (err error) {
	if err := d.openScratch(); err != nil {
		return err
	}
	defer func() { d.closeScratch(err) }()
	if err := d.replaceState(ctx); err != nil {
		return err
	}
	return d.correctStaleSinks(ctx)
}

// replaceState performs steps 2 to 4, or completes the restore of an interrupted attempt.
func (d *deployment) replaceState(ctx context.Context) error {
	switch {
	case d.opts.ReplayOutputs:
		return d.restoreBackup(ctx)
	case d.control.Restoring != nil:
		return d.restoreHandover(ctx, d.control.Restoring.Location)
	}
	live := d.opts.Dir
	if d.opts.AtStartup { // the directory is this instance's own
		live = ""
	}
	guarded, files, release := reserveDisk(ctx, cmp.Or(d.job.FS, vfs.Default), d.dir, live)
	d.job.FS = files
	handover, err := d.replace(guarded)
	release() // the rest needs no more space, and must not be interrupted
	switch cause := context.Cause(guarded); {
	case err != nil && errors.Is(cause, errNoSpace):
		return cause
	case err != nil:
		return err
	case handover == "":
		return d.lease.complete(ctx)
	}
	return d.restoreHandover(ctx, handover)
}

// maxStops limits how often one attempt stops the application to find a cut.
const maxStops = 3

// replace performs steps 2 to 4, except for the restore. It returns the location of the handover, or "" if the release needs none.
func (d *deployment) replace(ctx context.Context) (handover string, _ error) {
	d.comparison.WriteText(d.job.Out)
	if d.mustStop() {
		if err := d.leaveGroup(ctx); err != nil {
			return "", err
		}
	}
	if err := d.startSideRun(ctx); err != nil {
		return "", err
	} else if d.side != nil {
		defer d.side.Stop()
	}
	if err := d.prepare(ctx); err != nil || !d.mustStop() {
		return "", err
	}
	for stops := 1; ; stops++ {
		handover, err := d.stopAndSave(ctx)
		if !errors.Is(err, errNoCut) || stops == maxStops {
			return handover, err
		}
		d.report(ctx, "prepare", fmt.Sprintf("attempt %d of %d has failed, so the deployment resumes the deployed release and tries "+
			"again by itself; no action is needed yet: %v", stops, maxStops, err))
		if err := d.resume(ctx); err != nil {
			return "", err
		}
	}
}

// mustStop includes every rollback, so that no instance of the release that it undoes can deploy itself again.
func (d *deployment) mustStop() bool {
	return d.comparison.Verdict != releasecheck.Rolling || d.undone != nil
}

// mustRewrite includes a rollback that drops state or revisions, because the older release cannot declare that when it starts.
func (d *deployment) mustRewrite() bool {
	c := d.comparison
	return c.Verdict == releasecheck.NeedsRestore || c.Verdict == releasecheck.NeedsBackfill ||
		d.undone != nil && len(c.AppliedDrops)+len(d.undoneRevisions())+len(d.undoneCorrections()) > 0
}

// mustDrain reports whether records in flight would be counted twice, misplaced, misread, or missed by a store or sink that stays.
func (d *deployment) mustDrain() bool {
	return d.comparison.BackfillDrains() || slices.ContainsFunc(d.comparison.Changes, func(c releasecheck.Change) bool {
		return c.Action == releasecheck.Rekeyed || c.MustDrain ||
			c.Role == inventory.Repartition && c.Topic == "" && d.deployed.FeedsAnyOf(c.Stored, d.comparison.Next.Outline)
	})
}

// report shows a step to the operator, and to others through the inventory.
func (d *deployment) report(ctx context.Context, step, progress string) {
	fmt.Fprintf(d.job.Progress, "%s: %s\n", step, progress)
	d.lease.show(ctx, step, progress)
}

// quietJob returns the job for the commands that a deployment runs. Their plans and steps are meant for an operator who runs them.
func (d *deployment) quietJob() *command.Job {
	job := d.job
	job.Out, job.Progress = io.Discard, io.Discard
	return &job
}

func (d *deployment) retry(ctx context.Context, request func() error) error {
	return client.Retry(ctx, d.job.Log, request)
}
