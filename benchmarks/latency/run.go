package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
)

const (
	inputTopic   = "in"
	outputTopic  = "out"
	repliesTopic = "replies"

	// endKey marks the end of an output partition. It is written after the job has stopped.
	endKey = "end of output"

	stallTimeout = 90 * time.Second // how long a run waits for progress before it fails
)

// A run is one repetition of a process.
type run struct {
	*bench
	process
	id  string // the application ID, and the prefix of the topics
	rep int    // from 1

	child            *proc.Child
	control          io.Writer // the standard input of the child
	ledger           *ledger
	producer, reader *kgo.Client
	readerDone       chan struct{} // closed when the reader has reached endKey in all partitions, or was closed
}

func (r *run) topic(name string) string { return r.id + "." + name }

// measure performs the run. If it fails, none of its results count.
func (r *run) measure(ctx context.Context) (results []result, err error) {
	defer func() { err = errors.Join(err, r.clean()) }()
	if err := r.start(ctx); err != nil {
		return nil, err
	}
	running, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(r.child.Running, func() { cancel(context.Cause(r.child.Running)) })()
	if results, err = r.loads(running); err != nil {
		return nil, fmt.Errorf("%w; the job's output ends with:\n%s", cmp.Or(context.Cause(running), err), r.child.Tail())
	}
	if err := r.child.Stop(); err != nil {
		return nil, err
	}
	return results, r.verifyRest(ctx)
}

func (r *run) start(ctx context.Context) (err error) {
	for _, name := range []string{inputTopic, outputTopic, repliesTopic} {
		if err := measure.CreateTopic(ctx, r.admin, r.topic(name), partitions); err != nil {
			return err
		}
	}
	r.ledger = newLedger(r.job)
	r.producer, err = r.newClient(kgo.DefaultProduceTopic(r.topic(inputTopic)), kgo.ProducerLinger(0), kgo.MaxBufferedRecords(maxRate))
	if err != nil {
		return err
	}
	// The manual partitioner is for endKey.
	if r.reader, err = r.newClient(kgo.ConsumeTopics(r.topic(outputTopic)), kgo.RecordPartitioner(kgo.ManualPartitioner())); err != nil {
		return err
	}
	r.readerDone = make(chan struct{})
	go r.read()
	cmd := r.command()
	if r.control, err = cmd.StdinPipe(); err != nil {
		return err
	}
	r.child, err = proc.Start(cmd)
	return err
}

// read passes the committed output to the ledger as it arrives.
func (r *run) read() {
	defer close(r.readerDone)
	for ended := 0; ended < partitions; {
		fetches := r.reader.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		now := time.Now()
		fetches.EachRecord(func(record *kgo.Record) {
			if string(record.Key) == endKey {
				ended++
			} else {
				r.ledger.check(record.Key, record.Value, now)
			}
		})
		if err := fetches.Err(); err != nil {
			r.ledger.fail(fmt.Errorf("cannot read the output: %w", err))
		}
	}
}

// verifyRest reads the output of the stopped job to its end, because a repeated result may follow the last expected one.
func (r *run) verifyRest(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	var ends []*kgo.Record
	for partition := range int32(partitions) {
		ends = append(ends, &kgo.Record{Topic: r.topic(outputTopic), Partition: partition, Key: []byte(endKey)})
	}
	if err := r.reader.ProduceSync(ctx, ends...).FirstErr(); err != nil {
		return err
	}
	select {
	case <-r.readerDone:
		return r.ledger.await(ctx, 0)
	case <-ctx.Done():
		return fmt.Errorf("cannot read the output to its end: %w", ctx.Err())
	}
}

// clean deletes the run's topics and state, so that they do not affect the next run.
func (r *run) clean() error {
	r.child.Kill()
	if r.producer != nil {
		r.producer.Close()
	}
	if r.reader != nil {
		r.reader.Close()
		<-r.readerDone
	}
	return errors.Join(measure.DeleteTopics(r.admin, r.id), os.RemoveAll(r.stateDir()))
}
