package deploy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/sys/sleep"
)

const (
	pollInterval = 50 * time.Millisecond
	// A drain may begin at a lag of lowLag in the repartition topics, or at one below maxLag that no longer falls. A job with slow calls
	// or a long commit interval never gets below lowLag.
	lowLag = 3 * time.Second
	maxLag = take.DefaultDrainLease / 2
	// maxLagWait limits the wait for that. It allows for a task that has to restore its state first.
	maxLagWait = 10 * time.Minute
)

// checkDrainable finds an application that cannot be drained before a backfill has taken hours, and has written to its sinks. The plan
// misses one that keeps crashing, or has just stopped, because its group still has members.
func (d *deployment) checkDrainable(ctx context.Context) error {
	if running, err := d.awaitLowLag(ctx); err != nil || running {
		return err
	}
	err := d.retry(ctx, func() error { return changeplan.RefuseInFlight(ctx, d.quietJob(), d.comparison) })
	return cmp.Or(err, d.comparison.Err())
}

// awaitLowLag waits until a drain would be short: the sources are paused for all of it. It reports false if it has found the
// application stopped instead.
func (d *deployment) awaitLowLag(ctx context.Context) (running bool, _ error) {
	inv, err := d.topics.ReadInventory(ctx)
	if err != nil || !d.mustDrain() {
		return true, err
	}
	names := slices.DeleteFunc(inv.Names(), func(name string) bool {
		return inv.Topics[name].Role != inventory.Repartition || inv.Topics[name].Unused != nil
	})
	for began, previous := time.Now(), maxLag; ; {
		if err := d.retry(ctx, func() (err error) { running, err = d.topics.HasMembers(ctx); return err }); err != nil || !running {
			return false, err
		}
		if err := inv.CheckDrainable(d.job.Plan.App); err != nil {
			return true, err
		}
		var lag time.Duration
		var slowest client.TopicPartition
		err := d.retry(ctx, func() (err error) { lag, slowest, err = d.measureLag(ctx, names); return err })
		if err != nil || lag < lowLag || lag >= previous && lag < maxLag {
			return true, err
		}
		if previous = lag; time.Since(began) > maxLagWait {
			return true, fmt.Errorf("%v is still at least %v behind after %v, so the application cannot be drained (finish the records "+
				"in its repartition topics) for the deployment; streamrun why shows the reason. If the deployed release keeps failing, %s",
				slowest, lag.Round(time.Second), maxLagWait, remedy.RunToDrain.In(d.job.Plan.Language()))
		}
		d.report(ctx, "prepare", fmt.Sprintf("waiting for the deployed release to catch up with %v", slowest))
	}
}

// measureLag returns how long the application takes to process the present records of some topics, up to about maxLag.
func (d *deployment) measureLag(ctx context.Context, names []string) (lag time.Duration, slowest client.TopicPartition, _ error) {
	ends, err := topicio.List(ctx, d.topics.Client, topicio.HighWatermark, names...)
	for began := time.Now(); err == nil && len(ends) > 0 && lag < maxLag; err = cmp.Or(err, sleep.For(ctx, pollInterval)) {
		lag, slowest = time.Since(began), slices.Collect(maps.Keys(ends))[0]
		var offsets kadm.OffsetResponses
		offsets, err = d.topics.Admin.FetchOffsets(ctx, d.job.Plan.App)
		maps.DeleteFunc(ends, func(p client.TopicPartition, end int64) bool { return offsets[p.Topic][p.Partition].At >= end })
	}
	return lag, slowest, err
}
