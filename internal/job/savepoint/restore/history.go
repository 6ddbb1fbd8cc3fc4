package restore

import (
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

func (r *restore) epochID() string { return r.mark.Attempt[:8] }

// history returns the history of the savepoint with the epoch that this restore begins. replaced is that of the application.
func (r *restore) history(replaced flow.History) flow.History {
	epoch := flow.Epoch{ID: r.epochID(), BeganMs: time.Now().UnixMilli()}
	if r.manifest.App != r.plan.App {
		epoch.ForkOf = r.manifest.App
	}
	if r.manifest.Handover == nil && !r.isAtSavepoint(&r.target) {
		epoch.Rewind = r.rewind()
	}
	for _, in := range r.inputs {
		if t, err := r.topics.Catalog.Topic(in.topic); !in.internal() && (err != nil || t.Keyed) {
			epoch.Compacted = append(epoch.Compacted, in.topic)
		}
	}
	return r.manifest.Inventory.History.With(epoch, replaced)
}

// rewind returns the offsets from which records are processed again. They refer to the saved topics, as those of dead letters do.
func (r *restore) rewind() *flow.Rewind {
	w := &flow.Rewind{From: map[string][]int64{}, Unsure: map[string][]int64{}}
	for _, o := range r.kept {
		setOffset(w.From, o.Topic, o.Partition, o.Offset)
	}
	for _, in := range r.inputs {
		if !in.internal() && r.isSavedTopic(in.topic) {
			for _, o := range in.offsets {
				setOffset(w.From, in.topic, o.Partition, o.Offset)
			}
			continue
		}
		for _, o := range r.savedOffsets(in.saved) {
			setOffset(w.From, in.topic, o.Partition, o.Offset)
			meta, _ := o.Meta()
			if in.internal() && (meta.Order != "" || o.Offset < 0 || len(r.given) > 0) {
				setOffset(w.Unsure, in.topic, o.Partition, in.saved.Ends[o.Partition])
			}
		}
	}
	return w
}

func setOffset(offsets map[string][]int64, topic string, partition int32, offset int64) {
	for len(offsets[topic]) <= int(partition) {
		offsets[topic] = append(offsets[topic], 0)
	}
	offsets[topic][partition] = offset
}
