package ingest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
)

// A Batch is the content of one transaction. It also carries what failed attempts have found out.
type Batch struct {
	Records  []*kgo.Record // never modified
	Position Position
	Rejected map[int]Rejection // by index in Records, as of the last attempt

	suspects    []int         // records that failed along with one that Kafka rejects
	refused     map[int]error // records that Kafka rejected when they were sent alone
	unexplained bool          // Kafka accepted all of the last suspects when they were sent in smaller groups
}

func (b *Batch) refuse(i int, err error) {
	if b.refused == nil {
		b.refused = map[int]error{}
	}
	b.refused[i] = err
}

// Producer is the transactional producer of one identity. It must not be used after an error.
type Producer struct {
	// Committed is the identity's last position in Kafka.
	Committed Position

	kafka  *Cluster
	id     Identity
	client *topicio.Producer
	pieces [][]byte // of Committed, as they are in Kafka

	// The records of the current transaction. They are copies, because franz-go modifies records, even after a failed attempt.
	copies []kgo.Record
	sent   []*kgo.Record
}

// StartProducer fences the identity's previous producer, ends its open transaction, and then reads its position.
func (c *Cluster) StartProducer(ctx context.Context, id Identity) (p *Producer, err error) {
	p = &Producer{kafka: c, id: id}
	defaults := client.WithTxnRetries(kgo.MaxBufferedRecords(1 << 20))
	p.client, err = topicio.NewProducer(id.Name, append(c.cfg.clientOptions(defaults...), kgo.TransactionTimeout(c.cfg.TransactionTimeout),
		kgo.RecordPartitioner(partitioner{positionTopic: id.Name}), kgo.ProducerBatchMaxBytesFn(c.batchLimit))...)
	if err != nil {
		return nil, err
	}
	if err = p.init(ctx); err == nil {
		p.Committed, p.pieces, err = c.lastPosition(ctx, id)
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// Close closes the producer without ending its transaction.
func (p *Producer) Close() { p.client.Close() }

// init obtains a new producer epoch. The timeout is needed because franz-go would retry indefinitely.
func (p *Producer) init(ctx context.Context) error {
	cfg := p.kafka.cfg
	ctx, cancel := context.WithTimeout(ctx, cfg.TransactionTimeout)
	defer cancel()
	switch err := p.client.Fence(ctx); {
	case errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		return fmt.Errorf("%s needs the Write ACL on transactional ID %s: %w", cfg.Terms.Subject, p.id.Name, err)
	case err != nil:
		err = client.Explain(ctx, p.kafka.admin, &client.Config{TransactionTimeout: cfg.TransactionTimeout}, err)
		return fmt.Errorf("initialize the transactional producer %s: %w", p.id.Name, err)
	}
	return nil
}

// Commit writes a batch and its position in one transaction. After an error the outcome is unknown until the next StartProducer.
func (p *Producer) Commit(ctx context.Context, b *Batch) error {
	timeout := p.kafka.cfg.TransactionTimeout
	inTime, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := p.findRejections(inTime, b); err != nil {
		return err
	}
	if err := p.applyPolicy(b); err != nil {
		return err
	}
	if err := p.client.Begin(inTime); err != nil {
		return err
	}
	var err error
	if len(b.suspects) > 0 {
		err = p.isolate(inTime, b)
	} else if err = p.produce(inTime, b); err == nil {
		// Commit even during shutdown, because an open transaction would block consumers.
		ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		defer cancel()
		err = p.client.EndTransaction(ending, kgo.TryCommit)
	}
	if err != nil {
		aborting, cancel := context.WithTimeout(context.Background(), Grace)
		defer cancel()
		_ = p.client.Abort(aborting, err) // err is the one to report
		return err
	}
	p.Committed = b.Position
	_, p.pieces = b.Position.split()
	clear(p.copies) // releases the source's memory
	return nil
}

// outgoing returns the part of a source's record that is written.
func outgoing(r *kgo.Record) kgo.Record {
	out := kgo.Record{Topic: r.Topic, Key: r.Key, Value: r.Value, Headers: r.Headers, Timestamp: r.Timestamp}
	if _, marked := markedCount(r); marked {
		out.Partition, out.Context = r.Partition, r.Context
	}
	return out
}

// applyPolicy sets the records of the transaction. copies[i] stands for b.Records[i], and the rest are the position.
func (p *Producer) applyPolicy(b *Batch) error {
	cfg, n := p.kafka.cfg, len(b.Records)
	p.copies, p.sent = p.id.appendRecords(slices.Grow(p.copies[:0], n+1)[:n], b.Position, p.pieces), p.sent[:0]
	for i := n; i < len(p.copies); i++ {
		p.sent = append(p.sent, &p.copies[i])
	}
	for i, r := range b.Records {
		switch rejection, rejected := b.Rejected[i]; {
		case !rejected:
			p.copies[i] = outgoing(r)
		case cfg.Policy.Action == flow.Skip:
			continue
		case cfg.Policy.Action == flow.DeadLetter:
			p.copies[i] = cfg.deadLetter(r, rejection, p.kafka.batchLimit(cfg.Policy.Topic))
		default:
			return permanent(rejection.Err)
		}
		p.sent = append(p.sent, &p.copies[i])
	}
	return nil
}

func (p *Producer) produce(ctx context.Context, b *Batch) error {
	results, err := write(ctx, p.client.Client, p.sent)
	if err != nil || results.FirstErr() == nil {
		return err
	}
	failed := map[*kgo.Record]error{}
	for _, result := range results {
		failed[result.Record] = result.Err
	}
	cfg := p.kafka.cfg
	var first, content error // content is the first error that a record's content caused
	for i := range p.copies {
		cause := failed[&p.copies[i]]
		switch rejection, rejected := b.Rejected[i]; {
		case cause == nil:
			continue
		case i >= len(b.Records):
			err = cfg.positionTopicError("write", p.id.Name, cause)
		case rejected:
			err = cfg.deadLetterError(&p.copies[i], rejection, cause)
		case brokerReason(cause) != "":
			if b.suspects = append(b.suspects, i); content == nil {
				content = cfg.writeError(b.Records[i], cause)
			}
			continue
		default:
			err = cfg.writeError(b.Records[i], cause)
		}
		if first == nil || client.Permanent(err) && !client.Permanent(first) { // prefer an error that needs action
			first = err
		}
	}
	switch {
	case content == nil || client.Permanent(first):
		return first
	case b.unexplained || cfg.SourceKeepsBatch || len(b.suspects) == 1 && cfg.Policy.Action == flow.Stop:
		return content
	}
	// The cause is not wrapped, because it would count as permanent.
	return fmt.Errorf("a record batch was rejected, and its %d records will be tried separately: %v", len(b.suspects), content)
}

// write produces records and returns their results. An idempotent producer cannot cancel in-flight records, so write
// abandons them a grace period after ctx is done; the caller then closes the client.
func write(ctx context.Context, producer *kgo.Client, records []*kgo.Record) (kgo.ProduceResults, error) {
	written := make(chan kgo.ProduceResults, 1)
	go func() { written <- producer.ProduceSync(ctx, records...) }()
	select {
	case results := <-written:
		return results, nil
	case <-ctx.Done():
	}
	select {
	case results := <-written:
		return results, nil
	case <-time.After(Grace):
		return nil, fmt.Errorf("no response to produce requests: %w", ctx.Err())
	}
}
