package streamtest

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A producer is one worker's transactional producer. It implements task.Output.
type producer struct {
	broker *broker
	txn    *transaction // nil if no transaction is open
	acked  map[topicPartition]int64
	failed error // a produce error, which prevents the commit
}

func newProducer(b *broker) *producer { return &producer{broker: b, acked: map[topicPartition]int64{}} }

// Topic implements flow.Output.
func (p *producer) Topic(name string) (*flow.Topic, error) {
	t, err := p.broker.topic(name)
	if err != nil {
		return nil, err
	}
	return t.Topic, nil
}

// Send implements flow.Output.
func (p *producer) Send(t *flow.Topic, partition int32, key, value []byte, ms int64, headers []kgo.RecordHeader) {
	if partition < 0 || partition >= t.Partitions {
		p.failed = fmt.Errorf("topic %s has no partition %d", t.Name, partition)
		return
	}
	if size := batchSize(key, value, headers); t.MaxBytes > 0 && size > int(t.MaxBytes) {
		p.failed = fmt.Errorf("%s, partition %d, key %s: a record of %d bytes exceeds max.message.bytes (%d): %w",
			t.Name, partition, flow.Text(key), size, t.MaxBytes, kerr.MessageTooLarge)
		return
	}
	if p.txn == nil {
		p.txn = &transaction{wrote: map[topicPartition]*partitionLog{}}
	}
	at, log := topicPartition{t.Name, partition}, p.broker.log(t.Name, partition)
	if p.txn.wrote[at] == nil {
		p.txn.wrote[at] = log
		log.open[p.txn] = log.end()
	}
	p.acked[at] = p.broker.append(log, &kgo.Record{
		Topic: t.Name, Partition: partition, Key: clone(key), Value: clone(value), Timestamp: time.UnixMilli(ms),
		Headers: cloneHeaders(headers),
	}, p.txn)
}

// batchSize is the size of an uncompressed batch of one record, to within a few
// bytes. flow.RecordSize adds a safety margin, which a broker does not.
func batchSize(key, value []byte, headers []kgo.RecordHeader) int {
	const batchOverhead, recordOverhead, headerOverhead = 61, 9, 2
	size := batchOverhead + recordOverhead + len(key) + len(value)
	for _, h := range headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return size
}

// SendCarried implements flow.Output.
func (p *producer) SendCarried(
	t *flow.Topic, partition int32, key, value []byte, ms, carried int64, stamp []byte, headers []kgo.RecordHeader,
) {
	name, first := flow.FirstHeader(nil, stamp, ms, carried)
	all := append([]kgo.RecordHeader{{Key: name, Value: first}}, headers...)
	p.Send(t, partition, key, value, eventtime.KafkaTime(ms), all)
}

// End implements task.Output.
func (p *producer) End(t *flow.Topic, partition int32) int64 {
	if end, ok := p.acked[topicPartition{t.Name, partition}]; ok {
		return end
	}
	return -1
}

// abort aborts the open transaction, if any.
func (p *producer) abort() {
	if p.txn != nil {
		p.broker.finish(p.txn, false)
	}
	p.txn = nil
}

// A commitLog is the producer's side of the commit protocol: it implements
// checkpoint.Log.
type commitLog struct {
	*producer
	offsets []checkpoint.Offset
}

// Flush implements checkpoint.Log.
func (l *commitLog) Flush(context.Context) error { return l.failed }

// CommitOffsets implements checkpoint.Log.
func (l *commitLog) CommitOffsets(_ context.Context, offsets []checkpoint.Offset) error {
	l.offsets = offsets
	return nil
}

// End implements checkpoint.Log.
func (l *commitLog) End(context.Context) error {
	for _, o := range l.offsets {
		text, err := o.Meta.Encode()
		if err != nil {
			return err
		}
		l.broker.committed[topicPartition{o.Topic, o.Partition}] = committed{o.Offset, text}
	}
	if l.txn != nil {
		l.broker.finish(l.txn, true)
	}
	l.txn = nil
	return nil
}
