package deploy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/sys/errclass"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// Every renewal adds a record that instances read at startup, so a lease grows to a tenth of the time that its step has taken.
const (
	minLease      = 15 * time.Second
	maxLease      = 5 * time.Minute
	renewalsCheck = 500 * time.Millisecond
)

var (
	// errOutdated reports that another process has changed what the plan was made for.
	errOutdated  = errors.New("the plan is outdated")
	errLeaseLost = errclass.TryAgain(errors.New("the deployment has lost its exclusive right to change the application, because " +
		"its lease was not renewed in time, or a restore has begun; run the deployment again when no restore is running"))
)

// A lease is the right to work on a deployment. It is safe for concurrent use.
type lease struct {
	log     *slog.Logger
	cancel  context.CancelCauseFunc // ends the work
	renewer sync.WaitGroup

	// turn guards the fields below. It is a channel because it is held during requests, and simulated time stops at a mutex.
	turn         chan struct{}
	tail         *inventory.Tail
	record       inventory.Deployment
	since, wrote time.Time // when the step began, and when the record was last written
}

// acquire waits until no other process holds the lease, and takes it. The returned context ends if the lease is lost. Unless acquire
// fails, the caller must call d.lease.end.
func (d *deployment) acquire(ctx context.Context, record inventory.Deployment) (context.Context, error) {
	tail, err := d.topics.Inventory.Tail()
	if err != nil {
		return nil, err
	}
	record.Lease, record.Step, record.Progress = inventory.Lease{Holder: uuid.NewString(), LeaseMs: minLease.Milliseconds()}, "plan", ""
	err = d.retry(ctx, func() error {
		expired, err := d.awaitLease(ctx, tail)
		if err != nil {
			return err
		}
		return tail.SetControl(ctx, func(c *inventory.Control) error {
			if !c.IsHeldBy(record.Holder) && (c.Deploying != nil && c.Deploying.Lease != expired || !sameOutcome(d.control, *c)) {
				return errOutdated
			}
			c.Deploying = &record
			return nil
		})
	})
	if err != nil {
		tail.Close()
		return nil, err
	}
	l := &lease{log: d.job.Log, turn: make(chan struct{}, 1), tail: tail, record: record, since: time.Now(), wrote: time.Now()}
	ctx, l.cancel = context.WithCancelCause(ctx)
	l.renewer.Go(func() { l.renew(ctx) })
	d.lease = l
	return ctx, nil
}

// awaitLease returns the present lease once it has expired.
func (d *deployment) awaitLease(ctx context.Context, tail *inventory.Tail) (expired inventory.Lease, err error) {
	var timer inventory.LeaseTimer
	for err = tail.Sync(ctx); err == nil; err = tail.PollFor(ctx, timer.Remaining(expired)) {
		inv, _ := tail.Current()
		if inv == nil || inv.Deploying == nil {
			return inventory.Lease{}, nil
		}
		other := inv.Deploying
		if expired = other.Lease; timer.Remaining(expired) == 0 {
			return expired, nil
		}
		fmt.Fprintf(d.job.Progress, "waiting for the process that runs deployment %s (%s: %s)\n", other.ID, other.Step, other.Progress)
	}
	return expired, err
}

func (l *lease) lock() (unlock func()) {
	l.turn <- struct{}{}
	return func() { <-l.turn }
}

func (l *lease) current() inventory.Deployment {
	defer l.lock()()
	return l.record
}

// renew keeps the lease until ctx is done. A failed request is repeated at the next check.
func (l *lease) renew(ctx context.Context) {
	for sleep.For(ctx, renewalsCheck) == nil {
		unlock := l.lock()
		if time.Since(l.wrote).Milliseconds() >= l.record.LeaseMs/3 && errors.Is(l.write(ctx, nil), errLeaseLost) {
			l.cancel(errLeaseLost)
		}
		unlock()
	}
}

// write renews the lease, and applies change, which may be nil, in the same write. The caller must hold the lock.
func (l *lease) write(ctx context.Context, change func(*inventory.Control)) error {
	l.record.Renewals++
	l.record.LeaseMs = min(max(time.Since(l.since)/10, minLease), maxLease).Milliseconds()
	record, began := l.record, time.Now()
	err := client.Retry(ctx, l.log, func() error {
		return l.tail.SetControl(ctx, func(c *inventory.Control) error {
			switch {
			case c.Deployed != nil && c.Deployed.ID == record.ID:
				return nil
			case !c.IsHeldBy(record.Holder):
				return errLeaseLost
			}
			if c.Deploying = &record; change != nil {
				change(c)
			}
			return nil
		})
	})
	if err == nil {
		l.wrote = began
	}
	return err
}

// update changes the deployment's record.
func (l *lease) update(ctx context.Context, change func(*inventory.Deployment)) error {
	defer l.lock()()
	change(&l.record)
	return l.write(ctx, nil)
}

// show publishes a new step at once, and other progress with the next renewal.
func (l *lease) show(ctx context.Context, step, progress string) {
	defer l.lock()()
	if l.record.Progress = progress; step != l.record.Step {
		l.record.Step, l.since = step, time.Now()
		_ = l.write(ctx, nil) // the next renewal repeats it
	}
}

func (l *lease) setSideRun(ctx context.Context, side *inventory.SideRun) error {
	defer l.lock()()
	return l.write(ctx, func(c *inventory.Control) { c.SetSideRun(side) })
}

// complete completes a deployment that needs no restore.
func (l *lease) complete(ctx context.Context) error {
	defer l.lock()()
	return l.write(ctx, func(c *inventory.Control) { c.Complete() })
}

// end stops the renewals, and returns the reason for the outcome of the work. After a failure it gives up the lease, so that the deployed
// release need not wait for it to expire.
func (l *lease) end(ctx context.Context, outcome error) error {
	if outcome != nil && errors.Is(context.Cause(ctx), errLeaseLost) {
		outcome = errLeaseLost
	}
	l.cancel(nil)
	l.renewer.Wait()
	defer l.tail.Close()
	if _, crashed := errors.AsType[crashError](outcome); outcome != nil && !crashed {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), minLease)
		defer cancel()
		defer l.lock()()
		_ = l.write(ctx, (*inventory.Control).Revoke) // otherwise it expires
	}
	return outcome
}
