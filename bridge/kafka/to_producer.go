package kafka

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/stream"
)

const (
	defaultBatchBytes = 1_000_012 // Kafka's lowest default of max.message.bytes
	minBatchBytes     = 512       // the client accepts no lower limit
	maxBatchLimit     = 64 << 20  // must fit in one request
	// framingBytes exceeds what a batch adds to the content of one record, apart from the lengths of its headers.
	framingBytes = 512
)

// A producer writes the batches of one caller at a time.
//
// No record may be stored after an earlier one of its partition has failed, because the retry would reverse their order. When a broker
// rejects a batch, the client fails all that is buffered for the partition, and idempotence rejects what is in flight. So it is enough
// that all records are buffered before the first is sent, which manual flushing ensures, with two exceptions that send goes around:
//
//   - While the client does not know the topic, it buffers records only after the flush has begun.
//   - The client itself rejects a record that is too large, and buffers the next ones nevertheless.
type producer struct {
	client     *client.Consumer
	topic      string
	batchBytes atomic.Int32 // the client reads it once
	knowsTopic bool
}

func newProducer(ctx context.Context, c Cluster, topic string) (p *producer, err error) {
	p = &producer{topic: topic}
	p.batchBytes.Store(defaultBatchBytes)
	p.client, err = c.newClient([]kgo.Opt{kgo.ProducerBatchMaxBytesFn(func(string) int32 { return p.batchBytes.Load() })},
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ManualFlushing(), kgo.MaxBufferedRecords(1<<20), kgo.MaxBufferedBytes(0),
		kgo.RecordPartitioner(kgo.BasicConsistentPartitioner(byKeyOrTask)))
	if err != nil {
		return nil, err
	}
	limit, err := p.readLimit(ctx)
	if err != nil {
		p.client.Close()
		return nil, err
	}
	p.batchBytes.Store(limit)
	return p, nil
}

func (p *producer) Close() { p.client.Close() }

func byKeyOrTask(topic string) func(*kgo.Record, int) int {
	byKey := kgo.StickyKeyPartitioner(nil).ForTopic(topic)
	return func(r *kgo.Record, n int) int {
		if r.Key == nil {
			return int(r.Partition) % n
		}
		return byKey.Partition(r, n)
	}
}

// readLimit returns the topic's max.message.bytes, or the default if the brokers refuse to tell.
func (p *producer) readLimit(ctx context.Context) (int32, error) {
	if _, err := describe(ctx, p.client.Client, p.topic); err != nil {
		return 0, err
	}
	described, err := kadm.NewClient(p.client.Client).DescribeTopicConfigs(ctx, p.topic)
	if err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return 0, fmt.Errorf("cannot read its configuration: %w", err)
	}
	for _, resource := range described {
		if kerr.IsRetriable(resource.Err) {
			return 0, fmt.Errorf("cannot read its configuration: %w", resource.Err)
		}
		for _, config := range resource.Configs {
			if limit, err := strconv.ParseInt(config.MaybeValue(), 10, 32); config.Key == "max.message.bytes" && err == nil {
				return int32(min(max(limit, minBatchBytes), maxBatchLimit)), nil
			}
		}
	}
	return defaultBatchBytes, nil
}

// send writes records, and marks those that are acknowledged. A permanent error means that the topic rejects one of them. After any
// other error, the producer must be closed.
func (p *producer) send(ctx context.Context, records []kgo.Record, accepted []bool) error {
	limit := int(p.client.OptValue(kgo.ProducerBatchMaxBytesFn).(func(string) int32)(p.topic)) // the user's, if there is one
	mayBeTooLarge := func(r *kgo.Record) bool { return sizeOf(r)+10*len(r.Headers)+framingBytes > limit }
	for len(records) > 0 {
		n := 1 // a run of records ends with the first that could fail on its own
		for p.knowsTopic && n < len(records) && !mayBeTooLarge(&records[n-1]) {
			n++
		}
		if err := p.flush(ctx, records[:n], accepted[:n]); err != nil {
			return p.blame(ctx, err)
		}
		records, accepted, p.knowsTopic = records[n:], accepted[n:], true
	}
	return nil
}

// flush returns when all records have an outcome. It prefers an error that is not about a record's content.
func (p *producer) flush(ctx context.Context, records []kgo.Record, accepted []bool) (err error) {
	errs := make([]error, len(records))
	var promises sync.WaitGroup
	promises.Add(len(records))
	for i := range records {
		p.client.Produce(ctx, &records[i], func(_ *kgo.Record, err error) {
			errs[i] = err
			promises.Done()
		})
	}
	if err = p.client.Flush(ctx); err != nil {
		p.client.Close() // an idempotent producer fails the records in flight in no other way
	}
	promises.Wait()
	for i, failure := range errs {
		if accepted[i] = failure == nil; failure != nil && (err == nil || isAboutContent(err)) {
			err = failure
		}
	}
	return err
}

func isAboutContent(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) || errors.Is(err, kerr.InvalidRecord) ||
		errors.Is(err, kerr.InvalidTimestamp)
}

// blame makes err permanent if a record is at fault. That is not the case if the client has applied a limit that has since changed.
func (p *producer) blame(ctx context.Context, err error) error {
	if !isAboutContent(err) {
		return errors.New(classify(err).Error())
	}
	limit, failure := p.readLimit(ctx)
	switch {
	case failure != nil:
		return errors.New(failure.Error())
	case limit != p.batchBytes.Load():
		return fmt.Errorf("its max.message.bytes has changed to %d", limit)
	}
	return stream.Permanent(fmt.Errorf("%w; check the topic's max.message.bytes (taken to be %d), cleanup.policy and timestamp limits",
		err, limit))
}
