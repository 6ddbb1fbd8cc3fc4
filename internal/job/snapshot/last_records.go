package snapshot

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// Limits of the search for the last consumed records.
const (
	lastRecordOffsets = 64 // transaction markers and aborted records may precede the committed offset
	lastRecordTimeout = 30 * time.Second
)

// lastRecords identifies the last consumed record of each source partition that still has it. These records only serve to check offsets
// on another cluster, so a failure is a warning.
func (t *taker) lastRecords(ctx context.Context, s *subject, c *cut) map[partition]*savepoint.LastRecord {
	ctx, cancel := context.WithTimeout(ctx, lastRecordTimeout)
	defer cancel()
	found := map[partition]*savepoint.LastRecord{}
	if err := t.readLastRecords(ctx, s, c, found); err != nil {
		t.progress.printf("warning: cannot read the last consumed records, so a restore on another cluster cannot check all offsets: %v", err)
	}
	return found
}

func (t *taker) readLastRecords(ctx context.Context, s *subject, c *cut, found map[partition]*savepoint.LastRecord) error {
	starts, err := listOffsets(ctx, t.admin.ListStartOffsets, s.sources)
	if err != nil {
		return err
	}
	from, open := map[string]map[int32]kgo.Offset{}, map[partition]*savepoint.LastRecord{}
	for _, p := range s.partitions(s.sources...) {
		if next := c.offsets[p].Offset; next > starts[p] && next <= c.external[p] {
			if from[p.topic] == nil {
				from[p.topic] = map[int32]kgo.Offset{}
			}
			from[p.topic][p.number], open[p] = kgo.NewOffset().At(max(next-lastRecordOffsets, starts[p])), nil
		}
	}
	if len(open) == 0 {
		return nil
	}
	cl, err := client.NewConsumer(client.ReaderBytes, t.consumerOptions(kgo.ConsumePartitions(from), kgo.FetchMaxPartitionBytes(64<<10))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	for len(open) > 0 {
		fetches := cl.PollFetches(ctx)
		fetches.EachRecord(func(r *kgo.Record) {
			p := partition{r.Topic, r.Partition}
			if _, ok := open[p]; !ok {
				return
			}
			next := c.offsets[p].Offset
			if r.Offset < next && !r.Attrs.IsControl() {
				open[p] = &savepoint.LastRecord{Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(), SHA256: savepoint.HashRecord(r.Key, r.Value)}
			}
			if r.Offset >= next-1 {
				found[p] = open[p]
				delete(open, p)
				cl.PauseFetchPartitions(map[string][]int32{p.topic: {p.number}})
			}
		})
		if err := fetches.Err(); err != nil {
			return err
		}
	}
	return nil
}
