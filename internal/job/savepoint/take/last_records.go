package take

import (
	"context"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// Limits of the search for the last consumed records.
const (
	lastRecordOffsets = 64 // transaction markers and aborted records may precede the committed offset
	lastRecordTimeout = 30 * time.Second
)

// lastRecords identifies the last consumed record of each source partition that still has it. These records only serve to check offsets
// on another cluster, so a failure is a warning.
func (t *taker) lastRecords(ctx context.Context, s *subject, c *cut) map[client.TopicPartition]*savepoint.LastRecord {
	if t.opts.Handover != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lastRecordTimeout)
	defer cancel()
	found := map[client.TopicPartition]*savepoint.LastRecord{}
	if err := t.readLastRecords(ctx, s, c, found); err != nil {
		t.progress.printf("warning: cannot read the last consumed records, so a restore on another cluster cannot check all offsets: %v", err)
	}
	return found
}

func (t *taker) readLastRecords(ctx context.Context, s *subject, c *cut, found map[client.TopicPartition]*savepoint.LastRecord) error {
	starts, err := topicio.List(ctx, t.client, topicio.LogStart, s.sources...)
	if err != nil {
		return err
	}
	ranges := topicio.Ranges{}
	for _, p := range s.partitions(s.sources...) {
		if next := c.offsets[p].Offset; next <= c.external[p] {
			ranges[p] = topicio.Range{From: max(next-lastRecordOffsets, starts[p]), To: next}
		}
	}
	for r, err := range topicio.Scan(ctx, t.consumerOptions(kgo.FetchMaxPartitionBytes(64<<10)), ranges) {
		if err != nil { // a later record may have been missed
			maps.DeleteFunc(found, func(p client.TopicPartition, last *savepoint.LastRecord) bool { return last.Offset < ranges[p].To-1 })
			return err
		}
		found[client.Partition(r.Topic, r.Partition)] = &savepoint.LastRecord{
			Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(), SHA256: savepoint.HashRecord(r.Key, r.Value),
		}
	}
	return nil
}
