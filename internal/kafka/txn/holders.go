package txn

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// A Holder is an open transaction, and since when it is.
type Holder struct {
	Open
	Since   time.Time     // when it began; when it wrote last, if no coordinator knows of it
	Timeout time.Duration // after which the brokers end it; 0 if no coordinator knows of it
}

// Holders returns the transactions that readers of committed records wait for in the given partitions.
func Holders(ctx context.Context, admin *kadm.Client, partitions kadm.TopicsSet) ([]Holder, error) {
	found, err := Find(ctx, admin, partitions)
	if err != nil {
		return nil, err
	}
	holders := make([]Holder, 0, len(found))
	for _, o := range found {
		h := Holder{Open: o, Since: time.UnixMilli(o.Last)}
		if o.ID != "" && !o.IsLost {
			described, err := admin.DescribeTransactions(ctx, o.ID)
			if err != nil {
				return nil, fmt.Errorf("cannot describe transaction %s: %w", o.ID, err)
			}
			d := described[o.ID]
			h.Timeout = time.Duration(d.TimeoutMillis) * time.Millisecond
			if d.StartTimestamp > 0 {
				h.Since = time.UnixMilli(d.StartTimestamp)
			}
		}
		holders = append(holders, h)
	}
	return holders, nil
}

// Attrs says for a log which transaction it is, and how old. An id is another program's text: it is one attribute.
func (h Holder) Attrs() []any {
	attrs := []any{"topic", h.Topic, "partition", h.Partition, "offset", h.From, "transactional_id", h.ID, "producer", h.Producer,
		"open_for", time.Since(h.Since).Round(time.Second)}
	if h.Timeout > 0 {
		attrs = append(attrs, "timeout", h.Timeout)
	}
	return attrs
}
