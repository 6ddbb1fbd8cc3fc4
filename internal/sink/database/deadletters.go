package database

import (
	"bytes"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/client"
)

// deadLetterBuffer collects dead letters until they are delivered. It implements flow.Output.
type deadLetterBuffer struct {
	catalog *client.Catalog
	records []*kgo.Record
}

// Topic implements flow.Output.
func (l *deadLetterBuffer) Topic(name string) (*flow.Topic, error) { return l.catalog.Topic(name) }

// Send implements flow.Output.
func (l *deadLetterBuffer) Send(t *flow.Topic, partition int32, key, value []byte, ms int64, headers []kgo.RecordHeader) {
	l.records = append(l.records, &kgo.Record{
		Topic: t.Name, Partition: partition, Key: bytes.Clone(key), Value: bytes.Clone(value), Timestamp: time.UnixMilli(ms), Headers: headers,
	})
}

// SendCarried implements flow.Output. Dead letters carry no watermark.
func (l *deadLetterBuffer) SendCarried(t *flow.Topic, p int32, key, value []byte, ms, _ int64, _ []byte, headers []kgo.RecordHeader) {
	l.Send(t, p, key, value, ms, headers)
}

// deliver produces the buffered dead letters and waits for acknowledgment.
func (l *deadLetterBuffer) deliver(ctx context.Context, cl *kgo.Client) error {
	records := l.records
	l.records = nil
	return cl.ProduceSync(ctx, records...).FirstErr()
}
