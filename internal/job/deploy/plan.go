package deploy

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/topics"
)

func refusef(format string, args ...any) error {
	return &inventory.RefusedError{Err: fmt.Errorf(format, args...)}
}

// plan is step 1. It reports whether there is anything to deploy.
//
// With the setting deploy, every instance calls it at every start, also one of an older release that restarts during a rollout. Such an
// instance has nothing to do here: it runs or waits, as the inventory tells it.
func (d *deployment) plan(ctx context.Context) (needed bool, err error) {
	inv, err := d.readInventory(ctx)
	if err != nil {
		return false, err
	}
	c, release := d.control, d.job.Release
	if err := d.findUndone(); err != nil {
		return false, err
	}
	isOwn := c.Deploying != nil && c.Deploying.Release == release
	switch {
	case d.opts.ReplayOutputs:
		return true, nil
	case d.undone == nil && d.opts.AtStartup && inv.MustWait(release) && !isOwn && d.isKnown():
		return false, nil
	case d.undone == nil && slices.Contains(c.Replaced, release):
		return false, refusef("a deployment has replaced this release; to return to it, add --rollback %s", c.Deployed.ID)
	case c.Restoring != nil && isOwn && c.Deploying.Stop:
		return true, nil
	case c.Restoring != nil && c.Deploying != nil && c.Deploying.Stop:
		return false, &inventory.RefusedError{Restoring: true, Err: fmt.Errorf("deployment %s of another release is rewriting the state, "+
			"or was interrupted while it did"+remedy.List(
			"to complete it, let it finish, or run it again if it was interrupted",
			"to undo it, deploy the previous release with --rollback %[1]s --replay-outputs",
		), c.Deploying.ID)}
	}
	return d.compare(ctx)
}

func (d *deployment) readInventory(ctx context.Context) (*inventory.Inventory, error) {
	inv, err := d.topics.ReadInventory(ctx)
	if err == nil && inv != nil {
		d.control, d.deployed = inv.Control, inv.Outline
	}
	return inv, err
}

// isKnown reports whether the release has been deployed or started before.
func (d *deployment) isKnown() bool {
	return slices.Contains(slices.Concat(d.control.Started, d.control.Replaced), d.job.Release)
}

func (d *deployment) compare(ctx context.Context) (needed bool, err error) {
	report, err := changeplan.CompareWithKafka(ctx, d.topics)
	if err != nil {
		return false, err
	}
	if d.comparison = report.Comparison; !sameOutcome(d.control, d.comparison.Next.Control) {
		return false, errOutdated
	}
	if d.undone != nil {
		if err := d.checkRollback(ctx); err != nil {
			return false, err
		}
	}
	c, verdict := d.control, d.comparison.Verdict
	// The verdict changes only when the first instance of the last deployment starts.
	isLast := c.Deployed != nil && (c.Deployed.Release == d.job.Release || slices.Contains(c.Deployed.Resumes, d.job.Release))
	if d.undone == nil && d.isKnown() && (verdict == releasecheck.Rolling || verdict == releasecheck.StopFirst && isLast) {
		fmt.Fprintf(d.job.Out, "Release %s is already deployed.\n", d.job.Release)
		return false, nil
	}
	// An instance that only restarts has returned above. It must not read the sagas, nor be refused for those of a newer release.
	if err := d.sagas.Check(ctx, d.topics, d.comparison); err != nil {
		return false, err
	}
	if err := changeplan.CheckInFlight(ctx, d.quietJob(), d.topics, d.comparison); err != nil {
		return false, err
	}
	switch refused := d.comparison.Verdict == releasecheck.Refused; {
	case refused && d.undone != nil:
		return false, fmt.Errorf("%w\nOr, %s", d.comparison.Err(), remedy.ReplayOutputs.In(remedy.Go, ""))
	case refused:
		changeplan.CheckVariants(ctx, d.topics, d.comparison)
		changeplan.OfferSavepoints(ctx, d.topics, d.comparison, d.opts.Dest)
		return false, d.comparison.Err()
	}
	return true, errors.Join(d.checkStoppable(ctx), d.checkTopics(ctx))
}

// checkTopics keeps a release from stopping the deployed one, if it could not start for want of a topic.
func (d *deployment) checkTopics(ctx context.Context) error {
	if !d.mustStop() {
		return nil
	}
	problems, err := d.topics.InspectTopics(ctx)
	for _, p := range problems {
		if !p.Warning && (p.Kind == topics.MissingTopic || p.Kind == topics.Creation) {
			err = errors.Join(err, fmt.Errorf("the release could not start: %s; %s", p.Text, p.Fix))
		}
	}
	return err
}

// checkStoppable refuses to begin if the running instances would ignore the request to stop.
func (d *deployment) checkStoppable(ctx context.Context) error {
	if !d.mustStop() || len(d.control.Started) > 0 {
		return nil
	}
	if running, err := d.topics.HasMembers(ctx); err != nil || !running {
		return err
	}
	return refusef("the running instances cannot be stopped by a deployment, because they have not recorded their release in "+
		"the inventory topic%s",
		remedy.List(inventory.AdoptRemedy, "stop them, wait until their sessions have timed out, and deploy again"))
}

// sameOutcome reports whether no deployment, restore or side run has begun or ended between two readings of the inventory.
func sameOutcome(a, b inventory.Control) bool {
	return a.Generation == b.Generation && reflect.DeepEqual(a.Restoring, b.Restoring) && reflect.DeepEqual(a.Deployed, b.Deployed) &&
		(a.SideRun == nil) == (b.SideRun == nil) && (a.SideRun == nil || a.SideRun.App == b.SideRun.App)
}
