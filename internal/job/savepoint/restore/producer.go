package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/kafka/txn"
	"github.com/weirstream/weir/internal/sys/cgroup"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// Limits of the producer. A low memory limit leaves it less; see producer.bufferBytes.
const (
	bufferedBytes    = 32 << 20
	bufferedRecords  = 1 << 17
	transactionBytes = 128 << 20
	chunkBytes       = 256 << 10 // keys and values are copied into chunks, which saves an allocation per row
	offsetsPerCommit = 500
)

// transactionalID is shared by all restores of an application, so that a later one fences an earlier one.
func transactionalID(app string) string { return txn.ID(app, "restore") }

// A producer writes rows and offsets in bounded transactions. It is not safe for concurrent use, and is unusable after an error.
//
// It uses client.TxnV1, which every cluster supports and which keeps the epoch, so that transactions without records can be ended
// without franz-go. It needs no guard against late requests: all transactions commit, any error ends the restore, and the result is
// read back.
type producer struct {
	client  *topicio.Producer
	app     string
	maxAge  time.Duration // of a transaction
	written map[string][]*written
	// bufferBytes is the memory for unacknowledged records. It is not franz-go's limit, which would also reject a larger record.
	bufferBytes int64

	open         bool
	began        time.Time
	transactions int64
	records      int // in the open transaction
	bytes        int
	chunk        []byte
	failure      atomic.Pointer[error] // first produce error
}

// written counts what a partition has received.
type written struct {
	records      int64
	transactions int64 // each has added a marker
	last         int64 // number of the last of these transactions
}

// newProducer initializes the transactional ID, which fences earlier restores and aborts their open transaction.
func newProducer(ctx context.Context, job *command.Job, admin *kgo.Client, maxBytes func(topic string) int32) (*producer, error) {
	p := &producer{app: job.Plan.App, maxAge: job.TransactionTimeout / 4, written: map[string][]*written{}}
	p.bufferBytes = cmp.Or(job.MemoryLimit, cgroup.DefaultBudget) / 16 // requests and garbage take three times as much again
	defaults := []kgo.Opt{kgo.ProducerLinger(20 * time.Millisecond)}
	var err error
	p.client, err = topicio.NewProducer(transactionalID(p.app), slices.Concat(defaults, job.Client, []kgo.Opt{
		kgo.TransactionTimeout(job.TransactionTimeout), kgo.MaxVersions(client.TxnV1Versions(admin)),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytesFn(maxBytes), kgo.MaxBufferedRecords(bufferedRecords),
		kgo.MaxBufferedBytes(bufferedBytes), kgo.UnknownTopicRetries(100),
	})...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := client.Retry(ctx, job.Log, func() error { return p.client.Fence(ctx) }); err != nil {
		p.client.Close()
		return nil, fmt.Errorf("cannot initialize transactional ID %s: %w", transactionalID(p.app), err)
	}
	return p, nil
}

// send produces a copy of a record.
func (p *producer) send(ctx context.Context, topic string, partition int32, key, value []byte, ms int64, headers []kgo.RecordHeader) error {
	if !p.open {
		if err := p.client.BeginTransaction(); err != nil {
			return fmt.Errorf("cannot begin a transaction: %w", err)
		}
		p.open, p.began, p.records, p.bytes = true, time.Now(), 0, 0
		p.transactions++
	}
	r := &kgo.Record{Topic: topic, Partition: partition, Key: p.copy(key), Value: p.copy(value), Timestamp: time.UnixMilli(ms)}
	for _, h := range headers {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Key, Value: p.copy(h.Value)})
	}
	w := p.writtenTo(topic, partition)
	if w.records++; w.last != p.transactions {
		w.last, w.transactions = p.transactions, w.transactions+1
	}
	p.client.Produce(ctx, r, p.acknowledge)
	if p.records++; p.bytes >= transactionBytes || p.failure.Load() != nil || time.Since(p.began) > p.maxAge {
		return p.commit(ctx)
	}
	if p.client.BufferedProduceBytes()+p.client.BufferedProduceRecords()*client.RecordOverhead > p.bufferBytes {
		return p.client.Flush(ctx)
	}
	return nil
}

func (p *producer) acknowledge(r *kgo.Record, err error) {
	if err != nil {
		failure := fmt.Errorf("cannot write to topic %s, partition %d: %w", r.Topic, r.Partition, err)
		p.failure.CompareAndSwap(nil, &failure)
	}
}

func (p *producer) writtenTo(topic string, partition int32) *written {
	list := p.written[topic]
	for int(partition) >= len(list) {
		list = append(list, &written{})
		p.written[topic] = list
	}
	return list[partition]
}

// copy returns a copy of b; nil stays nil.
func (p *producer) copy(b []byte) []byte {
	if b == nil {
		return nil
	}
	if p.chunk == nil || len(b) > cap(p.chunk)-len(p.chunk) {
		p.chunk = make([]byte, 0, max(chunkBytes, len(b)))
	}
	from := len(p.chunk)
	p.chunk, p.bytes = append(p.chunk, b...), p.bytes+len(b)
	return slices.Clip(p.chunk[from:])
}

// commit commits the open transaction, if there is one.
func (p *producer) commit(ctx context.Context) error {
	if !p.open {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := p.client.Flush(ctx)
	if failure := p.failure.Load(); failure != nil {
		return *failure
	}
	if err == nil {
		err = p.client.EndTransaction(ctx, kgo.TryCommit)
	}
	if p.open = false; err != nil {
		return fmt.Errorf("cannot commit a transaction: %w", err)
	}
	return nil
}

// commitOffsets commits offsets of the application's group. Unlike a plain commit or a deletion, a transaction cannot take effect
// once a later restore has begun. Offset -1 removes an offset.
func (p *producer) commitOffsets(ctx context.Context, offsets []checkpoint.Offset) error {
	for part := range slices.Chunk(offsets, offsetsPerCommit) {
		if err := p.commitOffsetsOnce(ctx, part); err != nil {
			return fmt.Errorf("cannot commit the offsets of consumer group %s: %w", p.app, err)
		}
	}
	return nil
}

func (p *producer) commitOffsetsOnce(ctx context.Context, offsets []checkpoint.Offset) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	id, epoch, err := p.client.ProducerID(ctx)
	if err != nil {
		return err
	}
	add, end := kmsg.NewPtrAddOffsetsToTxnRequest(), kmsg.NewPtrEndTxnRequest()
	add.TransactionalID, add.ProducerID, add.ProducerEpoch, add.Group = transactionalID(p.app), id, epoch, p.app
	end.TransactionalID, end.ProducerID, end.ProducerEpoch, end.Commit = transactionalID(p.app), id, epoch, true
	commit, err := offsetCommitRequest(add, offsets)
	if err != nil {
		return err
	}
	for _, req := range []kmsg.Request{add, commit, end} {
		for {
			resp, err := p.client.Request(ctx, req)
			if err == nil {
				err = responseError(resp)
			}
			if err == nil {
				break
			}
			if !errors.Is(err, kerr.ConcurrentTransactions) && !client.IsTransient(err) || sleep.For(ctx, pollInterval) != nil {
				return fmt.Errorf("%s: %w", kmsg.NameForKey(req.Key()), err)
			}
		}
	}
	return nil
}

func offsetCommitRequest(add *kmsg.AddOffsetsToTxnRequest, offsets []checkpoint.Offset) (*kmsg.TxnOffsetCommitRequest, error) {
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch = add.TransactionalID, add.Group, add.ProducerID, add.ProducerEpoch
	req.Generation = -1 // not a member of the group
	for _, o := range offsets {
		meta, err := o.Meta.Encode()
		if err != nil {
			return nil, err
		}
		part := kmsg.NewTxnOffsetCommitRequestTopicPartition()
		part.Partition, part.Offset, part.LeaderEpoch, part.Metadata = o.Partition, o.Offset, o.Epoch, &meta
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != o.Topic {
			t := kmsg.NewTxnOffsetCommitRequestTopic()
			t.Topic = o.Topic
			req.Topics = append(req.Topics, t)
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, part)
	}
	return req, nil
}

// responseError returns the first error in a response to a request of commitOffsetsOnce.
func responseError(resp kmsg.Response) error {
	switch resp := resp.(type) {
	case *kmsg.AddOffsetsToTxnResponse:
		return kerr.ErrorForCode(resp.ErrorCode)
	case *kmsg.EndTxnResponse:
		return kerr.ErrorForCode(resp.ErrorCode)
	case *kmsg.TxnOffsetCommitResponse:
		for _, t := range resp.Topics {
			for _, part := range t.Partitions {
				if err := kerr.ErrorForCode(part.ErrorCode); err != nil {
					return fmt.Errorf("topic %s, partition %d: %w", t.Topic, part.Partition, err)
				}
			}
		}
	}
	return nil
}
