package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/wait"
)

// A job is a running query. Stopping it ends a Weir process, but not Flink's.
type job struct {
	*proc.Child
	interval time.Duration // between its commits or checkpoints
	stop     func() error
}

// A run is one job with its own topics, whose names start with its ID.
type run struct {
	*bench
	*job
	id     string
	inputs []string // the names of the input topics
	output *outputReader
}

// withRun creates the topics, starts the job, calls do, and removes everything again.
func (b *bench) withRun(ctx context.Context, id string, inputs []string, start func() (*job, error), do func(*run) error) (err error) {
	defer func() {
		err = errors.Join(err, measure.DeleteTopics(b.admin, id+"-"), os.RemoveAll(filepath.Join(b.dir, id)))
	}()
	for _, topic := range append(inputs, "out") {
		if err := measure.CreateTopic(ctx, b.admin, id+"-"+topic, partitions); err != nil {
			return err
		}
	}
	r := &run{bench: b, id: id}
	for _, topic := range inputs {
		r.inputs = append(r.inputs, id+"-"+topic)
	}
	if r.job, err = start(); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, r.Kill)()
	if r.output, err = readOutput(b.addr, id+"-out", r.Pid()); err == nil {
		defer r.output.client.Close()
		err = do(r)
	}
	if err != nil {
		_ = r.Stop() // lets the job write its profile; the first error is the one to report
		return fmt.Errorf("%w\n%s", err, r.Tail())
	}
	return nil
}

// send writes a backlog that becomes visible at once, right after it has called ready. Bids are committed last, since a table join of
// the DSL does not wait for auctions that are not in their topic yet.
func (b *bench) send(ctx context.Context, id string, events iter.Seq[event], ready func() error) error {
	clients := map[bool]*kgo.Client{}
	for _, bids := range []bool{false, true} {
		client, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.TransactionalID(fmt.Sprint("input-", id, bids)),
			kgo.TransactionTimeout(10*time.Minute), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(256<<10),
			kgo.MetadataMinAge(50*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))
		if err != nil {
			return err
		}
		defer client.Close()
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		clients[bids] = client
	}
	var sent kgo.FirstErrPromise
	for e := range events {
		clients[e.isBid()].Produce(ctx, e.record(id), sent.Promise())
	}
	if err := errors.Join(sent.Err(), ready()); err != nil {
		return err
	}
	return errors.Join(clients[false].EndTransaction(ctx, kgo.TryCommit), clients[true].EndTransaction(ctx, kgo.TryCommit))
}

func atOnce() error { return nil }

// catchUp waits until the job has committed its input and repartition topics, except for a few markers and watermark records.
func (r *run) catchUp(ctx context.Context) error {
	const slack = 50
	return wait.For(r.Running, r.timeout, func() error {
		committed, err := r.admin.FetchOffsets(ctx, r.id)
		if err != nil {
			return err
		}
		ends, err := r.admin.ListEndOffsets(ctx)
		for topic, ofTopic := range ends {
			suffix := topic[strings.LastIndex(topic, "-")+1:]
			if !strings.HasPrefix(topic, r.id+"-") || slices.Contains([]string{"out", "side", "changelog", "inventory"}, suffix) {
				continue
			}
			for partition, end := range ofTopic {
				if at, _ := committed.Lookup(topic, partition); end.Err != nil || end.Offset-at.At > slack {
					return fmt.Errorf("%s/%d is committed up to %d of %d", topic, partition, at.At, end.Offset)
				}
			}
		}
		return err
	})
}

// finish waits until check accepts the output, and stops the job. Whatever the job writes until then must be accepted too.
func (r *run) finish(ctx context.Context, check func([]message) error) error {
	checked, verdict := -1, error(nil)
	verify := func() error {
		output, err := r.output.committed(ctx, r.admin)
		if err == nil && len(output) != checked {
			checked, verdict = len(output), check(output)
		}
		return errors.Join(err, verdict)
	}
	timeout := 30*time.Second + 5*r.interval
	if err := wait.For(r.Running, timeout, verify); err != nil {
		return err
	}
	return errors.Join(r.stop(), wait.For(ctx, timeout, verify))
}

// A sample holds what a run has used so far.
type sample struct {
	measure.Usage
	internal, output int64 // bytes
}

func (r *run) sample(ctx context.Context) (s sample, err error) {
	if s.Usage, err = (measure.Meter{Job: r.Pid(), Brokers: r.brokerPids}).Total(); err == nil {
		s.internal, s.output, err = r.storedBytes(ctx)
	}
	return s, err
}

func (r *run) storedBytes(ctx context.Context) (internal, output int64, err error) {
	return measure.StoredBytes(ctx, r.admin, r.id+"-", r.id+"-out", r.inputs)
}

// measure waits for the warm-up to end, and records the cost of the backlog.
func (r *run) measure(ctx context.Context, backlog iter.Seq[event], v *verifier, res *result) error {
	if err := r.catchUp(ctx); err != nil {
		return err
	}
	counted := func(yield func(event) bool) {
		backlog(func(e event) bool {
			res.Records++
			return yield(e)
		})
	}
	var before sample
	var start time.Time
	err := r.send(ctx, r.id, counted, func() (err error) {
		before, err = r.sample(ctx)
		start = time.Now()
		return err
	})
	if err == nil {
		err = r.catchUp(ctx)
	}
	if err != nil {
		return err
	}
	res.Seconds = time.Since(start).Seconds()
	after, err := r.sample(ctx)
	if err = errors.Join(err, r.finish(ctx, v.check)); err != nil {
		return err
	}
	after.Job = max(after.Job, r.output.cpuAtLastRecord())
	if !r.Alive() {
		// Weir writes state some seconds after its commit, so its time includes the shutdown.
		after.Job = r.Cmd.ProcessState.UserTime() + r.Cmd.ProcessState.SystemTime()
	}
	after.internal, after.output, err = r.storedBytes(ctx)
	used := after.Since(before.Usage)
	res.CPUSeconds, res.CompilerSeconds = used.Job.Seconds(), used.Compiler.Seconds()
	res.BrokerSeconds, res.PerCPUSecond = used.Brokers.Seconds(), float64(res.Records)/res.CPUSeconds
	res.InternalBytes, res.OutputBytes = after.internal-before.internal, after.output-before.output
	return err
}
