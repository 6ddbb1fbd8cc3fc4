package rows

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
)

// IsWatermark reports whether a record of a repartition topic is a watermark record.
func (r Record) IsWatermark() bool { return flow.IsWatermarkRecord(r.Headers) }

// convertInFlight converts an unread record of a repartition topic. It keeps the timestamp and headers, which hold the record's
// event time and carried watermark.
func (c *Converter) convertInFlight(rec Record) (out Record, to targets, err error) {
	r, n := c.restore, c.node
	writersChange := r.Layout != nil && c.saved.Topic.Writers != r.Layout.Tasks(r.Plan.Writer(n))
	if rec.IsWatermark() {
		// A watermark record names its writers by number, and applies only to the records before it in one partition. Writers send
		// new ones when they start.
		if r.Capped || c.from != c.to || writersChange {
			return rec, to, nil
		}
		return rec, only(rec.Partition), nil
	}
	partial, _, isPartial := flow.ParsePartial(rec.Headers)
	isFor := func(store *graph.Node) bool { return store.Kind == graph.Stateful && partial.IsFor(store.Name) }
	if isPartial && !slices.ContainsFunc(r.Plan.Nodes, isFor) { // the restore drops its store
		return rec, to, nil
	}
	erasing, isMerged := c.mergers[partial.PartialID]
	var reason string
	switch {
	case isPartial && !isMerged:
		reason = "it is a partial aggregate whose store has changed"
	case r.Capped:
		reason = "it carries a watermark that cannot be lowered"
	case c.renumbered:
		reason = "its foreign-key join changes its partition count"
	case c.merged:
		reason = fmt.Sprintf("it could be late after a merge of %d partitions into %d", c.from, c.to)
	case r.partitionerChanged(n):
		reason = "the topic's partitioner has changed"
	}
	if reason != "" {
		return rec, to, fmt.Errorf("the record was in flight at the savepoint (written to a repartition topic, but not yet "+
			"processed), and %s; %w", reason, ErrNotDrained)
	}
	// A stamp also names a writer. After a split, that writer continues with the same watermark and order time, and the tasks that take
	// some of its keys have higher numbers, so their records rank later.
	if writersChange && !isSplit(r.Plan.Writer(n), c.saved.Topic.Writers, r.Layout.Tasks(r.Plan.Writer(n))) {
		rec.Headers = slices.Clone(rec.Headers)
		repartition.RemoveStamp(&kgo.Record{Headers: rec.Headers})
	}
	switch {
	case isPartial && erasing != nil:
		rec.Value, err = eraseFields(*erasing, rec.Value)
	case !isPartial && len(c.saved.Migrate) > 0 && rec.Value != nil:
		rec.Value, err = rewrite(&n.Rows, n.Rows.Values[0], rec.Value, c.migrate)
	}
	if err != nil {
		return rec, to, err
	}
	if c.from == c.to || rec.Key == nil {
		return rec, only(rec.Partition), nil
	}
	to, err = c.move(rec.Key, rec)
	return rec, to, err
}

// findMergers prepares the conversion of partial aggregates. A Migrate function is written for whole rows, so it cannot convert them.
func (c *Converter) findMergers() error {
	r := c.restore
	c.mergers = map[flow.PartialID]*graph.RowCodec{}
	for _, store := range r.Plan.Mergers(c.node) {
		saved := r.Saved[r.Plan.ChangelogTopic(store)]
		if len(saved.Migrate) > 0 {
			continue
		}
		if c.mergers[store.PartialID()] = nil; slices.Contains(saved.Erase.Parts, "") {
			codec, err := store.Rows.Value("").Open()
			if err != nil {
				return err
			}
			c.mergers[store.PartialID()] = &codec
		}
	}
	return nil
}
