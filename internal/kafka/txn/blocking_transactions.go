package txn

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Holder is an open transaction that holds back a partition's last stable offset.
type Holder struct {
	Open
	Since   time.Time     // start time, or time of the last write if no coordinator knows it
	Timeout time.Duration // transaction timeout; 0 if no coordinator knows it
}

// Holders returns the open transactions that block read_committed consumers of the given partitions.
func Holders(ctx context.Context, admin *kadm.Client, partitions kadm.TopicsSet) ([]Holder, error) {
	found, err := Find(ctx, admin, partitions)
	if err != nil {
		return nil, err
	}
	holders := make([]Holder, 0, len(found))
	for _, o := range found {
		h := Holder{Open: o, Since: time.UnixMilli(o.Last)}
		if o.ID != "" && !o.IsLost {
			described, err := Describe(ctx, admin, o.ID)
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

// Attrs returns log attributes that identify the transaction and its age. The transactional ID is untrusted text, so it
// is a separate attribute.
func (h Holder) Attrs() []any {
	attrs := []any{"topic", h.Topic, "partition", h.Partition, "offset", h.From, "transactional_id", h.ID, "producer", h.Producer,
		"open_for", time.Since(h.Since).Round(time.Second)}
	if h.Timeout > 0 {
		attrs = append(attrs, "timeout", h.Timeout)
	}
	return attrs
}
