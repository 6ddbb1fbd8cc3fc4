package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/measure"
)

const (
	inputInterval = 5 * time.Millisecond // between the records that the running job receives
	quietPeriod   = 3 * time.Second      // over which the usual gap in its output is measured
)

// bench is one run, with its results.
type bench struct {
	options
	dir    string
	client *kgo.Client
	saved  *savepoint.Savepoint

	lastOutput atomic.Int64 // when output last arrived, in Unix nanoseconds
	longestGap atomic.Int64 // between arrivals, since it was last reset

	changelogRestore, take, takeStopped, restore, restoreInPlace usage
	usualGap, takeGap                                            time.Duration
}

func run(ctx context.Context, o options, out io.Writer) (err error) {
	ctx, cancel := context.WithCancel(ctx) // kills the children
	defer cancel()
	b := &bench{options: o}
	if b.dir, err = os.MkdirTemp("", "savepointbench-"); err != nil {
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
	b.client, err = kgo.NewClient(kgo.SeedBrokers(strings.Split(b.brokers, ",")...), kgo.ConsumeTopics(output),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(100*time.Millisecond), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer b.client.Close()
	for _, phase := range []struct {
		name string
		run  func(context.Context) error
	}{
		{"fill", b.fill}, {"changelog restore", b.measureChangelogRestore}, {"take", b.measureTake}, {"restore", b.measureRestore},
		{"restore in place", b.measureRestoreInPlace},
	} {
		fmt.Fprintln(os.Stderr, "==", phase.name)
		if err := phase.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", phase.name, err)
		}
	}
	return b.report(out)
}

func (b *bench) rows() int64 { return b.state / int64(b.row) }

func (b *bench) fill(ctx context.Context) error {
	created, err := kadm.NewClient(b.client).CreateTopics(ctx, int32(b.tasks), -1, nil, input, output)
	if err := errors.Join(err, created.Error()); err != nil {
		return err
	}
	job, err := b.startJob(ctx, "seed")
	if err != nil {
		return err
	}
	err = b.client.ProduceSync(ctx, &kgo.Record{Topic: input, Key: key(0), Value: seedValue(b.row)}).FirstErr()
	if err == nil {
		err = b.client.PollFetches(ctx).Err()
	}
	if _, stopErr := job.stop(); err != nil || stopErr != nil {
		return errors.Join(err, stopErr)
	}
	request, err := json.Marshal(fillRequest{Brokers: b.brokers, Rows: b.rows(), Row: b.row, Tasks: b.tasks})
	if err != nil {
		return err
	}
	filler, err := b.start(ctx, string(request))
	if err == nil {
		_, err = filler.wait()
	}
	return err
}

// measureChangelogRestore starts the job on an empty state directory. The wall time ends when it is ready.
func (b *bench) measureChangelogRestore(ctx context.Context) error {
	job, err := b.startJob(ctx, "state")
	if err != nil {
		return err
	}
	ready := time.Since(job.Began)
	b.changelogRestore, err = job.stop()
	b.changelogRestore.wall = ready
	return err
}

func (b *bench) measureTake(ctx context.Context) error {
	job, err := b.startJob(ctx, "state")
	if err != nil {
		return err
	}
	traffic, stopTraffic := context.WithCancel(ctx)
	defer stopTraffic()
	go b.sendInput(traffic)
	go b.watchOutput(traffic)
	for range 2 { // the first period includes the warm-up
		if err := sleep.For(ctx, quietPeriod); err != nil {
			return err
		}
		b.usualGap = b.takeLongestGap()
	}
	if b.saved, b.take, err = b.takeSavepoint(ctx, "running"); err != nil {
		return err
	}
	if err := sleep.For(ctx, time.Second); err != nil { // the job may resume after take has ended
		return err
	}
	b.takeGap = b.takeLongestGap()
	stopTraffic()
	if _, err := job.stop(); err != nil {
		return err
	}
	return os.RemoveAll(filepath.Join(b.dir, "state"))
}

// takeSavepoint takes a savepoint into a new directory, and checks that it has all rows.
func (b *bench) takeSavepoint(ctx context.Context, name string) (*savepoint.Savepoint, usage, error) {
	dest := filepath.Join(b.dir, name)
	used, err := b.command(ctx, take.Command, take.Request{Action: take.ActionTake, Location: dest, Take: take.Options{Dest: dest}})
	if err != nil {
		return nil, used, err
	}
	taken, err := filepath.Glob(filepath.Join(dest, "*"))
	if err != nil || len(taken) != 1 {
		return nil, used, fmt.Errorf("expected one savepoint in %s, found %v", dest, taken)
	}
	saved, err := savepoint.Open(ctx, taken[0])
	if err != nil {
		return nil, used, err
	}
	var rows int64
	for _, f := range saved.Manifest.FilesOf(changelog) {
		rows += f.Records
	}
	if rows != b.rows() {
		return nil, used, fmt.Errorf("the savepoint has %d rows instead of %d", rows, b.rows())
	}
	return saved, used, nil
}

// sendInput overwrites existing rows at a steady rate.
func (b *bench) sendInput(ctx context.Context) {
	for n := int64(0); sleep.For(ctx, inputInterval) == nil; n++ {
		b.client.Produce(ctx, &kgo.Record{Topic: input, Key: key(n % b.rows()), Value: seedValue(b.row)}, nil)
	}
}

func (b *bench) watchOutput(ctx context.Context) {
	b.lastOutput.Store(time.Now().UnixNano())
	for ctx.Err() == nil {
		if b.client.PollFetches(ctx).NumRecords() > 0 {
			now := time.Now().UnixNano()
			b.longestGap.Store(max(b.longestGap.Load(), now-b.lastOutput.Swap(now)))
		}
	}
}

// takeLongestGap includes a gap that has not ended yet.
func (b *bench) takeLongestGap() time.Duration {
	return time.Duration(max(b.longestGap.Swap(0), time.Now().UnixNano()-b.lastOutput.Load()))
}

// measureRestore takes no safety savepoint, which would cost as much as take.
func (b *bench) measureRestore(ctx context.Context) (err error) {
	b.restore, err = b.command(ctx, restore.Command,
		restore.Options{Savepoint: b.saved.Location, Execute: true, NoBackup: true, ReplayOutputs: true})
	return err
}

// measureRestoreInPlace drops the small store of the stopped job, which leaves the changelog of the large one in place.
func (b *bench) measureRestoreInPlace(ctx context.Context) error {
	saved, used, err := b.takeSavepoint(ctx, "stopped")
	if err != nil {
		return err
	}
	b.takeStopped = used // like the changelog restore, it does not share the machine with a running job
	b.restoreInPlace, err = b.command(ctx, restore.Command,
		restore.Options{Savepoint: saved.Location, Execute: true, Drop: []string{smallStore}})
	if err != nil {
		return err
	}
	topics, err := kadm.NewClient(b.client).ListTopics(ctx, changelog)
	if was, _ := saved.Manifest.Topic(changelog); err == nil && topics[changelog].ID.String() != was.ID {
		return fmt.Errorf("topic %s was not left in place", changelog)
	}
	return err
}

func (b *bench) report(out io.Writer) error {
	_, bytes := b.saved.Manifest.Size()
	fmt.Fprintf(out, "%.0f MB of state: %d rows of %d bytes in %d tasks; the savepoint has %.0f MB\n\n",
		float64(b.state)/1e6, b.rows(), b.row, b.tasks, float64(bytes)/1e6)
	fmt.Fprintln(out, "| Operation | Seconds | CPU-seconds | Peak MiB |\n|---|--:|--:|--:|")
	row := func(name string, u usage) {
		fmt.Fprintf(out, "| %s | %.1f | %.1f | %d |\n", name, u.wall.Seconds(), u.cpu.Seconds(), u.rss>>20)
	}
	row("changelog restore", b.changelogRestore)
	row("`savepoint take`, beside the running job", b.take)
	row("`savepoint take` of the stopped job", b.takeStopped)
	row("`restore`", b.restore)
	row("`restore` that drops another store and leaves these rows in place", b.restoreInPlace)
	_, err := fmt.Fprintf(out, "\npause that take requested: %d ms\nlongest gap in committed output: %d ms during take, %d ms before it\n",
		b.saved.Manifest.PausedMs, b.takeGap.Milliseconds(), b.usualGap.Milliseconds())
	return err
}
