package backfill

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/topics"
)

// A compactedPast is a compacted source of which the side run needs every record. Compaction leaves a gap in the offsets for each record
// that it removes, and never closes one. A range without gaps was therefore whole whenever it was read before.
type compactedPast struct {
	topics    *topics.Manager
	selection *graph.Selection
	source    *graph.Node
	verified  map[client.TopicPartition]int64 // nil before the first check
}

func policyOf(k *topics.Manager, topic string) string {
	configs, _ := k.Catalog.Configs(topic) // Check has reported an error
	return configs["cleanup.policy"]
}

func isCompacted(k *topics.Manager, topic string) bool {
	return strings.Contains(policyOf(k, topic), "compact")
}

// findLoss checks the records since its last call, up to limit. It describes a loss, or returns "".
func (c *compactedPast) findLoss(ctx context.Context, limit func(client.TopicPartition) int64) (string, error) {
	ranges, err := topicio.Bounds(ctx, c.topics.Client, topicio.HighWatermark, c.source.Topic)
	if err == nil && c.verified == nil {
		c.verified, err = c.starts(ctx)
	}
	if err != nil {
		return "", err
	}
	for _, p := range slices.SortedFunc(maps.Keys(ranges), client.TopicPartition.Compare) {
		r := ranges[p]
		// Some brokers advance the log start offset instead of leaving a gap there. With retention, other checks report that.
		if first := max(c.verified[p], 0); r.From > first && policyOf(c.topics, p.Topic) == "compact" {
			return describeLoss(p, first), nil
		}
		from := min(max(r.From, c.verified[p]), r.To)
		ranges[p] = topicio.Range{From: from, To: max(from, min(r.To, limit(p)))}
	}
	gap, err := c.lowestGap(ctx, ranges)
	if err != nil {
		return "", fmt.Errorf("cannot check whether compaction has removed records of topic %s: %w", c.source.Topic, err)
	} else if gap != nil {
		return describeLoss(gap.TopicPartition, gap.Offset), nil
	}
	for p, r := range ranges {
		c.verified[p] = r.To
	}
	return "", nil
}

// lowestGap returns the first gap of the lowest partition that has one, so that a refusal does not depend on the order of fetches.
func (c *compactedPast) lowestGap(ctx context.Context, ranges topicio.Ranges) (lowest *topicio.MissingOffset, _ error) {
	ranges = maps.Clone(ranges)
	for {
		gap, err := topicio.FindMissing(ctx, c.topics.Inventory.Options, ranges)
		if gap == nil {
			return lowest, err
		}
		lowest = gap
		maps.DeleteFunc(ranges, func(p client.TopicPartition, _ topicio.Range) bool { return p.Partition >= gap.Partition })
	}
}

// starts includes the last record before proofTime: if that is gone, it may have been one that is needed.
func (c *compactedPast) starts(ctx context.Context) (map[client.TopicPartition]int64, error) {
	starts, from := map[client.TopicPartition]int64{}, c.selection.StartOf(c.source)
	if from.IsZero() {
		return starts, nil
	}
	firsts, err := firstOffsets(ctx, c.topics, c.source.Topic, proofTime(c.source, from))
	if err != nil {
		return nil, fmt.Errorf("cannot list the offsets of topic %s: %w", c.source.Topic, err)
	}
	for p, first := range firsts[c.source.Topic] {
		starts[client.Partition(c.source.Topic, p)] = first.Offset - 1
	}
	return starts, nil
}

// currentRowsRemedy is empty unless only lookups need the past.
func (c *compactedPast) currentRowsRemedy() []remedy.Remedy {
	if tables, s := c.selection.WithCurrentRows(c.source); !s.Runs[c.source.ID] || s.NeedsOnlyLatest(c.source) {
		return releasecheck.CurrentRowsRemedy(tables)
	}
	return nil
}

// remedies lists what to do about a loss.
func (c *compactedPast) remedies() []remedy.Remedy {
	list := c.currentRowsRemedy()
	if len(list) == 0 {
		list = append(list, remedy.DeriveFromTable.With())
	}
	return append(list, releasecheck.NoBackfillRemedy)
}

func describeLoss(p client.TopicPartition, offset int64) string {
	return fmt.Sprintf("topic %s is compacted and has lost offset %d of partition %d, but a stream or a lookup needs all its records",
		p.Topic, offset, p.Partition)
}

// checkCompactedPasts fails if compaction may have been faster than the round that has led to a position.
func (r *Run) checkCompactedPasts(ctx context.Context, pos *position) error {
	now := r.pacer.read()
	read := func(p client.TopicPartition) int64 { return min(pos.limitOf(p), now.processed(p)) }
	for _, past := range r.pasts {
		var loss string
		if err := r.retry(ctx, func() (err error) { loss, err = past.findLoss(ctx, read); return err }); err != nil {
			return err
		} else if loss != "" {
			p := remedy.Problem{Cause: cannotBackfill + loss, Remedies: past.remedies(), Language: r.topics.Plan.Language()}
			return &inventory.RefusedError{Err: p}
		}
	}
	return nil
}
