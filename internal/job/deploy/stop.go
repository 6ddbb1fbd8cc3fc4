package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/txn"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// leaveGroup removes the static members that this instance has left behind when it stopped. Their tasks would otherwise not run, and
// could not be drained, until their sessions time out.
func (d *deployment) leaveGroup(ctx context.Context) error {
	if !d.opts.AtStartup || d.opts.Instance == "" {
		return nil
	}
	app := d.job.Plan.App
	return d.retry(ctx, func() error {
		group, err := inspect.Group(ctx, d.topics.Admin, app)
		var own []string
		for _, m := range group.Members {
			if id := m.InstanceID; id != nil && strings.TrimRight(*id, "0123456789") == d.opts.Instance+"." {
				own = append(own, *id)
			}
		}
		if len(own) > 0 {
			_, err = d.topics.Admin.LeaveGroup(ctx, kadm.LeaveGroup(app).InstanceIDs(own...))
		}
		return err
	})
}

// drainAndStop is step 3. It reports whether the application was running.
func (d *deployment) drainAndStop(ctx context.Context) (running bool, err error) {
	d.alignment = take.Alignment{}
	if err := d.retry(ctx, func() (err error) { running, err = d.topics.HasMembers(ctx); return err }); err != nil {
		return false, err
	}
	if !running || !d.mustDrain() {
		return running, d.stop(ctx)
	}
	d.report(ctx, "stop", "draining the deployed release")
	if d.side != nil {
		d.alignment.Sources = d.side.SourcesToAlign(d.deployed)
	}
	return true, take.WhileDrained(ctx, d.quietJob(), &d.alignment, func() error {
		if err := d.reach(AfterDrain); err != nil {
			return err
		}
		return d.stop(ctx)
	})
}

// stop makes all instances leave the group, and keeps them from joining it.
func (d *deployment) stop(ctx context.Context) error {
	d.report(ctx, "stop", "waiting for the instances to leave the group")
	if err := d.lease.update(ctx, func(r *inventory.Deployment) { r.Stop = true }); err != nil {
		return err
	}
	err := d.retry(ctx, func() error {
		_, err := inspect.AwaitEmptyGroup(ctx, d.topics.Admin, d.job.Plan.App, inspect.DefaultGroupWait, io.Discard)
		return err
	})
	if errors.Is(err, inspect.ErrRunning) {
		return fmt.Errorf("instances are still in consumer group %s after %v; a deployment cannot stop an instance that does "+
			"not use the inventory topic: stop such instances, and deploy again",
			d.job.Plan.App, inspect.DefaultGroupWait)
	} else if err != nil {
		return err
	}
	if err := d.abortOrphans(ctx); err != nil {
		return err
	}
	return d.reach(AfterStop)
}

// abortOrphans aborts the transactions that killed instances have left open, if no instance is there to do that. A cut would wait for them.
func (d *deployment) abortOrphans(ctx context.Context) error {
	return d.retry(ctx, func() error {
		if running, err := d.topics.HasMembers(ctx); err != nil || running {
			return err
		}
		inv, err := d.topics.ReadInventory(ctx)
		if err == nil {
			err = txn.AbortAll(ctx, d.topics.Client, d.job.Plan.App, inv.Names())
		}
		if client.IsUnsupported(err) { // the transactions time out
			return nil
		}
		return err
	})
}

// resume withdraws the stop, and gives the instances time to join the group again.
func (d *deployment) resume(ctx context.Context) error {
	err := d.lease.update(ctx, func(r *inventory.Deployment) { r.Stop = false })
	for began, running := time.Now(), false; err == nil && !running && time.Since(began) < minLease; {
		running, _ = d.topics.HasMembers(ctx) // the next step reports an error that lasts
		err = sleep.For(ctx, time.Second)
	}
	return err
}
