package topics

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// scanTimeout bounds hasUnprocessed.
const scanTimeout = 10 * time.Second

// hasUnprocessed reports whether a repartition topic has data records after the committed offsets. It ignores
// transaction markers and watermark records.
func (k *Manager) hasUnprocessed(ctx context.Context, topic string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	offsets, oerr := k.Admin.FetchOffsets(ctx, k.Plan.App)
	ends, eerr := k.Admin.ListCommittedOffsets(ctx, topic)
	if err := cmp.Or(oerr, eerr, ends.Error()); err != nil {
		return false, err
	}
	from, left := map[int32]kgo.Offset{}, map[int32]int64{}
	ends.Each(func(end kadm.ListedOffset) {
		at, ok := offsets.Lookup(topic, end.Partition)
		switch committed := ok && at.At >= 0; {
		case committed && at.At < end.Offset:
			from[end.Partition], left[end.Partition] = kgo.NewOffset().At(at.At), end.Offset
		case !committed && end.Offset > 0: // its reader never started
			from[end.Partition], left[end.Partition] = kgo.NewOffset().AtStart(), end.Offset
		}
	})
	if len(left) == 0 {
		return false, nil
	}
	options := append(k.Inventory.Options[:len(k.Inventory.Options):len(k.Inventory.Options)],
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords())
	client, err := kgo.NewClient(options...)
	if err != nil {
		return false, err
	}
	defer client.Close()
	for len(left) > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return false, err
		}
		for _, r := range fetches.Records() {
			if !r.Attrs.IsControl() && (len(r.Headers) == 0 || r.Headers[0].Key != flow.ControlHeader) {
				return true, nil
			}
			if r.Offset+1 >= left[r.Partition] {
				delete(left, r.Partition)
			}
		}
	}
	return false, nil
}
