package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
)

const (
	idleTimeout    = 15 * time.Second // of Weir's source; longer than the gap between the orders of one of 1,024 partitions
	idlePeriod     = 10 * time.Second // twice Weir's longest interval between progress records
	maxIdlePeriods = 4
	backlogOrders  = 100_000
)

var errOverLimit = errors.New("the time limit has passed")

// A run is the life of one job. It has its own broker, because deleting thousands of partitions would slow down the next run.
type run struct {
	setup
	bench   *bench
	dir     string
	cluster *kafkatest.Cluster
	admin   *kadm.Client
	ledger  *ledger
	process *proc.Child
	row     row
}

// measureRow also returns the cells that were measured before an error.
func (b *bench) measureRow(ctx context.Context, s setup) (_ row, err error) {
	r := &run{setup: s, bench: b}
	if r.dir, err = os.MkdirTemp(b.dir, "run-"); err != nil {
		return row{}, err
	}
	defer os.RemoveAll(r.dir)
	// Both systems purge their repartition topics. The logs only grow as long as the broker's periodic cleanup does not start.
	noCleanup := kafkatest.Set("log.initial.task.delay.ms=86400000")
	if r.cluster, _, err = measure.Cluster(1, kafkatest.Delayable(), kafkatest.Heap("2g"), noCleanup); err != nil {
		return row{}, err
	}
	defer r.cluster.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(r.cluster.Addrs()...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ProducerLinger(0))
	if err != nil {
		return row{}, err
	}
	defer client.Close()
	r.admin = kadm.NewClient(client)
	for topic, partitions := range map[string]int{ordersTopic: s.partitions, countsTopic: 1, salesTopic: 1} {
		if err := measure.CreateTopic(ctx, r.admin, topic, int32(partitions)); err != nil {
			return row{}, err
		}
	}
	r.ledger = newLedger(client, s.partitions)
	err = r.runPhases(ctx)
	r.process.Kill()
	if err != nil && r.process != nil && r.process.Tail() != "" {
		err = fmt.Errorf("%w\nthe job's output ends with:\n%s", err, r.process.Tail())
	}
	return r.row, err
}

func (r *run) runPhases(ctx context.Context) error {
	for _, phase := range []struct {
		name    string
		cell    *string
		measure func(context.Context) (string, error)
	}{
		{"first start", &r.row.firstStart, r.firstStart},
		{"steady input", &r.row.steadyWrites, r.steadyInput},
		{"idleness", &r.row.idleWrites, r.idleness},
		{"next start", &r.row.nextStart, r.nextStart},
		{"backlog", &r.row.backlog, r.backlog},
		{"verification", &r.row.output, r.verify},
		{"savepoint", &r.row.savepoint, r.savepoint}, // late, so that its time limit costs no other measurement
		{"last stop", &r.row.output, r.lastStop},
	} {
		cell, err := phase.measure(ctx)
		if errors.Is(err, errOverLimit) {
			cell = fmt.Sprintf("over %g s", r.bench.limit.Seconds())
		} else if err != nil {
			cell = "failed"
		}
		*phase.cell = cell
		if err != nil {
			return fmt.Errorf("%s: %w", phase.name, err)
		}
		if r.bench.verbose && cell != "" {
			log.Printf("%s: %s; traffic so far: %s", phase.name, cell, r.traffic())
		}
	}
	return nil
}

// timed runs f within the time limit, and returns its duration as a cell.
func (r *run) timed(ctx context.Context, f func(context.Context) error) (string, error) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, r.bench.limit)
	defer cancel()
	err := f(ctx)
	elapsed := time.Since(began)
	if err != nil && elapsed >= r.bench.limit {
		err = fmt.Errorf("%w: %w", errOverLimit, err)
	}
	return measure.Formatted(elapsed.Seconds()) + " s", err
}

func (r *run) traffic() string {
	return measure.Formatted(float64(r.cluster.DelayedBytes())/1e6) + " MB"
}

func (r *run) firstStart(ctx context.Context) (string, error) {
	cell, err := r.timed(ctx, r.startJob)
	r.row.startTraffic = r.traffic()
	if err != nil {
		r.row.startTraffic = "over " + r.row.startTraffic
	}
	return cell, err
}

// feed writes input, and waits for all its results.
func (r *run) feed(ctx context.Context, write func(context.Context) error) error {
	ctx, cancel := r.whileJobRuns(ctx)
	defer cancel()
	err := write(ctx)
	if err == nil {
		_, err = r.timed(ctx, r.ledger.awaitResults)
	}
	return errors.Join(err, context.Cause(ctx))
}

// steadyInput counts until the last result, so that a job that falls behind does not seem to write less.
func (r *run) steadyInput(ctx context.Context) (string, error) {
	if err := r.feed(ctx, r.ledger.writeRound); err != nil {
		return "", err
	}
	write := func(ctx context.Context) error { return r.ledger.writeSteadily(ctx, r.bench.steady) }
	written, err := r.repartitionWrites(ctx, func() error { return r.feed(ctx, write) })
	return rate(written, r.bench.steady), err
}

// idleness reports the first period without writes, or else the last one.
func (r *run) idleness(ctx context.Context) (cell string, err error) {
	if r.system != kstreams {
		if err := sleep.For(ctx, idleTimeout); err != nil {
			return "", err
		}
	}
	for range maxIdlePeriods {
		written, err := r.repartitionWrites(ctx, func() error { return sleep.For(ctx, idlePeriod) })
		if err != nil || written == 0 {
			return "none", errors.Join(err, context.Cause(r.process.Running))
		}
		cell = rate(written, idlePeriod)
	}
	return cell, nil
}

func (r *run) nextStart(ctx context.Context) (string, error) {
	if err := r.process.Stop(); err != nil {
		return "", err
	}
	return r.timed(ctx, r.startJob)
}

// backlog returns the CPU time of a new process, from its start to the last result of the orders that waited for it.
func (r *run) backlog(ctx context.Context) (string, error) {
	if err := r.process.Stop(); err != nil {
		return "", err
	}
	if err := r.ledger.writeBacklog(ctx, backlogOrders); err != nil {
		return "", err
	}
	if _, err := r.timed(ctx, r.startJob); err != nil {
		return "", err
	}
	if err := r.feed(ctx, func(context.Context) error { return nil }); err != nil {
		return "", err
	}
	cpu, cpuErr := proc.CPU(r.process.Pid())
	peak, err := proc.PeakMiB(r.process.Pid())
	return fmt.Sprintf("%s s, %d MiB", measure.Formatted(cpu.Seconds()), peak), errors.Join(cpuErr, err)
}

func (r *run) verify(ctx context.Context) (string, error) {
	return "complete", r.feed(ctx, r.ledger.closeWindow)
}

func (r *run) savepoint(ctx context.Context) (string, error) {
	if r.system == kstreams {
		return "", nil
	}
	cell, err := r.timed(ctx, r.takeSavepoint)
	if err != nil {
		return "", err
	}
	if err := r.verifySavepoint(ctx); err != nil {
		return "", err
	}
	return cell, r.feed(ctx, r.ledger.writeRound) // the job must resume
}

// lastStop finds duplicates that follow the last expected result.
func (r *run) lastStop(ctx context.Context) (string, error) {
	if err := r.process.Stop(); err != nil {
		return "", err
	}
	_, err := r.timed(ctx, r.ledger.readToEnd)
	return "verified", err
}

func rate(bytes int64, d time.Duration) string {
	return measure.Formatted(float64(bytes)/1e3/d.Seconds()) + " kB/s"
}

// repartitionWrites returns the growth of the repartition topics' logs during f. Unlike the job's traffic, it includes transaction markers.
func (r *run) repartitionWrites(ctx context.Context, f func() error) (int64, error) {
	before, err := r.repartitionSize(ctx)
	if err != nil {
		return 0, err
	}
	if err := f(); err != nil {
		return 0, err
	}
	after, err := r.repartitionSize(ctx)
	return after - before, err
}

func (r *run) repartitionSize(ctx context.Context) (bytes int64, err error) {
	brokers, err := r.admin.DescribeAllLogDirs(ctx, nil)
	if err != nil {
		return 0, err
	}
	logs := 0
	for _, dirs := range brokers {
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
			if strings.HasSuffix(p.Topic, "-repartition") {
				bytes += p.Size
				logs++
			}
		})
	}
	if logs != 2*r.partitions {
		return 0, fmt.Errorf("the repartition topics have %d partitions instead of %d", logs, 2*r.partitions)
	}
	return bytes, nil
}
