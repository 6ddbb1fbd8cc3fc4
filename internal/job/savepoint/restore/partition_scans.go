package restore

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
)

// errEnough ends the scan of a partition early.
var errEnough = errors.New("enough records were read")

// A partitionScan is a check of the committed data records in an offset range, which must lie within the log.
type partitionScan struct {
	from, to int64
	visit    func(*kgo.Record) error
	report   func() // may be nil
}

// partitionScans collects checks, so that one consumer reads all their partitions.
type partitionScans map[client.TopicPartition]partitionScan

// run visits the records, and then reports in partition order, so that the output does not depend on the order of fetches.
func (s partitionScans) run(ctx context.Context, opts []kgo.Opt) error {
	ranges := topicio.Ranges{}
	for p, scan := range s {
		if scan.from < scan.to {
			ranges[p] = topicio.Range{From: scan.from, To: scan.to}
		}
	}
	ended := map[client.TopicPartition]bool{}
	for rec, err := range topicio.Scan(ctx, append(slices.Clip(opts), kgo.FetchMaxWait(100*time.Millisecond)), ranges) {
		if err != nil {
			return err
		}
		p := client.Partition(rec.Topic, rec.Partition)
		if ended[p] {
			continue
		}
		if err := s[p].visit(rec); errors.Is(err, errEnough) {
			ended[p] = true
		} else if err != nil {
			return err
		}
		if len(ended) == len(ranges) {
			break
		}
	}
	for _, p := range slices.SortedFunc(maps.Keys(s), client.TopicPartition.Compare) {
		if report := s[p].report; report != nil {
			report()
		}
	}
	return nil
}
