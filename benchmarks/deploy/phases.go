package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/shop"
)

const app = "deploybench"

// bench is one run.
type bench struct {
	options
	out       io.Writer
	dir       string
	shop      *shop.Shop
	timeline  timeline
	instances [3]*proc.Child
	fail      context.CancelCauseFunc // ends the run, and kills its processes
}

func run(ctx context.Context, o options, out io.Writer) (err error) {
	b := &bench{options: o, out: out}
	if b.dir, err = os.MkdirTemp("", app+"-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	if b.brokers == "" {
		broker, err := measure.Broker(kafkatest.Heap("1g"))
		if err != nil {
			return err
		}
		defer broker.Close()
		b.brokers = broker.Addr()
	}
	ctx, b.fail = context.WithCancelCause(ctx)
	defer b.fail(nil)
	b.timeline.add("writing the backlog")
	b.shop, err = shop.Open(ctx, shop.Config{
		App: app, Brokers: b.brokers, Tasks: int32(b.tasks), Accounts: b.rows(), NoteBytes: b.row - fieldBytes, Backlog: b.rows(),
		Timeout: 2*time.Minute + time.Duration(b.state/1e6)*time.Second,
	})
	if err != nil {
		return err
	}
	defer b.shop.Close()
	fmt.Fprintf(out, "%.0f MB of kept state: %d rows of %d bytes in %d tasks\n", float64(b.state)/1e6, b.rows(), b.row, b.tasks)
	upgrade := b.measureDeployment
	if b.kill {
		upgrade = b.deployWithKills
	}
	if err = b.phase(ctx, "deployment", shop.Backfilled, upgrade); err == nil && b.rollback != "none" {
		err = b.phase(ctx, "rollback", shop.First, b.rollBack)
	}
	return errors.Join(err, context.Cause(ctx), b.stopInstances())
}

// phase changes to a release under traffic, and then verifies all output so far.
func (b *bench) phase(ctx context.Context, name string, to shop.Release, change func(context.Context) error) error {
	stopTraffic := b.shop.StartTraffic(ctx)
	err := errors.Join(change(ctx), stopTraffic())
	if err == nil {
		b.timeline.add("verifying the output")
		err = b.shop.Verify(ctx, to)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	_, err = fmt.Fprintf(b.out, "\nall output is exact after the %s\n", name)
	return err
}

func (b *bench) measureDeployment(ctx context.Context) error {
	if err := b.replaceInstances(ctx, shop.First); err != nil {
		return err
	}
	ordinary, err := b.measureOrdinaryJob(ctx)
	if err != nil {
		return err
	}
	if err := b.measurePause(ctx, shop.Backfilled, func() error { return b.deploy(ctx, shop.Backfilled, deploy.Options{}) }); err != nil {
		return err
	}
	side, err := b.timeline.between("backfill: starting the side run", "prepare: taking a savepoint")
	if err != nil {
		return err
	}
	records := float64(2 * b.rows())
	fmt.Fprintf(b.out, "\n| Backlog of %.0f records | Seconds | Records per second |\n|---|--:|--:|\n", records)
	fmt.Fprintf(b.out, "| one instance of the whole release | %.1f | %.0f |\n", ordinary.Seconds(), records/ordinary.Seconds())
	fmt.Fprintf(b.out, "| side run | %.1f | %.0f |\n", side.Seconds(), records/side.Seconds())
	return nil
}

// measureOrdinaryJob returns how long the new release takes to catch up as an application of its own.
func (b *bench) measureOrdinaryJob(ctx context.Context) (time.Duration, error) {
	twin, err := b.shop.Twin(ctx, "ordinary")
	if err != nil {
		return 0, err
	}
	b.timeline.add("running the new release as an ordinary job")
	dir := filepath.Join(b.dir, twin.App)
	job, err := b.start(twin.App, twin.Command(ctx, shop.Backfilled, "WEIR_STATE_DIR="+dir))
	if err != nil {
		return 0, err
	}
	err = twin.AwaitProcessed(job.Running, shop.Backfilled)
	return time.Since(job.Began), errors.Join(err, job.Stop(), os.RemoveAll(dir))
}

// measurePause deploys, and then replaces the instances, as streamrun run --deploy does.
func (b *bench) measurePause(ctx context.Context, to shop.Release, deployRelease func() error) error {
	stopWatching, err := b.shop.WatchPauses(ctx)
	if err != nil {
		return err
	}
	if err := deployRelease(); err != nil {
		return err
	}
	if err := b.replaceInstances(ctx, to); err != nil {
		return err
	}
	pause, err := stopWatching()
	if err != nil {
		return fmt.Errorf("a sink has not resumed: %w", err)
	}
	fmt.Fprintf(b.out, "\n| Longest pause of a sink on the way to release %q | Seconds |\n|---|--:|\n", to)
	b.timeline.explain(b.out, pause)
	fmt.Fprintf(b.out, "| total, in %v | %.1f |\n", pause.TopicPartition, pause.Length.Seconds())
	return nil
}

// deployWithKills lets each attempt continue from what the last one has left, once its lease has expired.
func (b *bench) deployWithKills(ctx context.Context) error {
	if err := b.replaceInstances(ctx, shop.First); err != nil {
		return err
	}
	if err := b.deployUntilKilled(ctx, fmt.Sprint("-kill-at-payment=", b.rows()/2)); err != nil {
		return err
	}
	for _, point := range deploy.Points {
		if point == deploy.AfterDrain {
			b.timeline.add("killing an instance")
			b.instances[0].Kill()
		}
		if point == deploy.AfterHandover { // it returns to an application that the last attempt has left stopped
			if err := b.startInstance(ctx, 0, shop.First); err != nil {
				return err
			}
		}
		if err := b.deployUntilKilled(ctx, "-kill-at-point="+string(point)); err != nil {
			return err
		}
	}
	fmt.Fprintf(b.out, "\nkilled the deploying process %d times, and an instance once\n", 1+len(deploy.Points))
	if err := b.deploy(ctx, shop.Backfilled, deploy.Options{}); err != nil {
		return err
	}
	return b.replaceInstances(ctx, shop.Backfilled)
}

func (b *bench) rollBack(ctx context.Context) error {
	inv, err := b.shop.Inventory(ctx)
	if err != nil {
		return err
	}
	opts := deploy.Options{Rollback: inv.Deployed.ID, ReplayOutputs: b.rollback == "replay"}
	return b.measurePause(ctx, shop.First, func() error {
		if err := b.deploy(ctx, shop.First, opts); err != nil || !opts.ReplayOutputs {
			return err
		}
		return b.shop.ExpectReplay(ctx, inv.Deployed.Backup)
	})
}
