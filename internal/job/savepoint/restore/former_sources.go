package restore

import (
	"context"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// formerSources lists the external topics that have saved offsets, but that the job does not read.
func (r *restore) formerSources() (list []savepoint.Topic) {
	read := map[string]bool{}
	for _, sub := range r.plan.Subs {
		for _, n := range sub.Sources {
			read[r.plan.TopicOf(n)] = true
		}
	}
	for _, t := range r.manifest.Topics {
		hasOffset := func(o savepoint.Offset) bool { return o.Topic == t.Name && o.Offset >= 0 }
		if t.Source && !read[t.Name] && !r.isSavedEditsTopic(t.Name) && slices.ContainsFunc(r.manifest.Offsets, hasOffset) {
			list = append(list, t)
		}
	}
	return list
}

// planFormerSources keeps the offsets of former sources, as a deployment without a restore does. The state includes their records,
// so a later release that read them from the start would count those twice.
func (r *restore) planFormerSources(context.Context) error {
	for _, t := range r.formerSources() {
		if !r.isSavedTopic(t.Name) {
			r.report.require(r.opts.AcceptGap, acceptGap, "the job does not read topic %s, and its saved offsets cannot be kept, because "+
				"it is on another cluster, was deleted or recreated, or may not be described: a later release that reads it will start it "+
				"as a new source, and count twice any records that the state already includes", t.Name)
			continue
		}
		r.report.note("The job does not read topic %s. Its saved offsets are kept for a later release that does.", t.Name)
		for _, o := range r.savedOffsets(t) {
			if o.Offset < 0 {
				continue
			}
			meta, _ := o.Meta()
			meta.Order = "" // it belongs to a task that no longer reads the topic
			if limit := r.opts.Watermark; limit != nil && max(meta.Partition, meta.Task) > limit.UnixMilli() {
				capped := rows.AtWatermark(limit.UnixMilli()) // otherwise the old watermark would return with the source
				capped.Topic, capped.Partitions = meta.Topic, meta.Partitions
				meta = capped
			}
			r.kept = append(r.kept, checkpoint.Offset{Topic: o.Topic, Partition: o.Partition, Offset: o.Offset, Epoch: o.Epoch, Meta: meta})
		}
	}
	return nil
}
