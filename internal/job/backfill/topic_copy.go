package backfill

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/store"
)

// Limits of one write to a topicCopy.
const (
	copyBatchBytes   = 1 << 20
	copyBatchRecords = 10_000
)

// A topicCopy keeps something of the last record of each key of a topic on disk.
type topicCopy struct {
	*store.Global
	topic   string
	convert func(*kgo.Record) (_ store.Change, keep bool)
	next    map[int32]int64
	partial bool // records were deleted before they were copied
}

func openTopicCopy(db *store.DB, name, topic string, convert func(*kgo.Record) (store.Change, bool)) (*topicCopy, error) {
	rows, _, err := db.OpenGlobal(name)
	return &topicCopy{Global: rows, topic: topic, convert: convert, next: map[int32]int64{}}, err
}

// catchUp copies the committed records below the high watermarks. It may be repeated after an error.
func (c *topicCopy) catchUp(ctx context.Context, admin *kgo.Client, options []kgo.Opt) error {
	ranges, err := topicio.Bounds(ctx, admin, topicio.HighWatermark, c.topic)
	if err != nil {
		return err
	}
	for p, r := range ranges {
		c.partial = c.partial || r.From > c.next[p.Partition]
		ranges[p] = topicio.Range{From: max(r.From, c.next[p.Partition]), To: r.To}
	}
	var batch []store.Change
	bytes := 0
	for r, err := range topicio.Scan(ctx, options, ranges) {
		if err != nil {
			return fmt.Errorf("cannot read topic %s to correct a sink: %w", c.topic, err)
		}
		if change, keep := c.convert(r); keep {
			batch, bytes = append(batch, change), bytes+len(change.Key)+len(change.Value)
		}
		if bytes >= copyBatchBytes || len(batch) == copyBatchRecords {
			if err := c.Write(batch, store.Extent{}); err != nil {
				return err
			}
			batch, bytes = batch[:0], 0
		}
	}
	for p, r := range ranges {
		c.next[p.Partition] = r.To
	}
	return c.Write(batch, store.Extent{})
}

func (c *topicCopy) has(key []byte) (bool, error) {
	return c.Get(key, func([]byte) error { return nil })
}

// each calls visit for all rows, and stops at the first error.
func (c *topicCopy) each(visit func(key, row []byte) error) error {
	return c.All(func(key, row []byte) (bool, error) { return true, visit(key, row) })
}
