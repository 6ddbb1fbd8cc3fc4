package restore

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// planEventTime gives every offset its metadata: the watermarks, and how far each store has closed its windows.
func (r *restore) planEventTime(context.Context) error {
	if err := r.readFormerInputs(); err != nil {
		return err
	}
	r.rows = &rows.Restore{
		Plan: r.plan, Layout: r.layout.Of(r.plan), Saved: map[string]rows.Saved{}, Drop: r.droppedState(),
	}
	for _, sub := range r.plan.Subs {
		stores := r.savedStoresOf(sub)
		hasState, resumes := len(stores) > 0, false
		for _, in := range r.inputs {
			if r.plan.SubOf(in.node) != sub || len(in.offsets) == 0 {
				continue
			}
			store := r.formerReader(in, stores)
			former, metas := r.formerInputs[store.Name], r.savedMetas(sub, in.saved)
			isNew := in.saved.Name == "" || former != nil && !slices.Contains(former, in.saved.Name)
			if hasState && isNew {
				metas = r.inheritedMetas(sub, in, former, metas, store.Partitions())
			}
			in.formerTasks = store.Partitions()
			in.stateMoves = hasState && (isNew || len(in.offsets) != len(metas) || int32(len(in.offsets)) != in.formerTasks)
			resumes = resumes || len(metas) > 0
			r.setMetas(in, metas)
		}
		if hasState && !resumes {
			r.report.refuse("changelog %s has state, but the savepoint has no offsets or watermarks for any input of its "+
				"task"+remedy.List(
				"to keep the state, say where the task's new inputs resume, with --sources start or --sources FILE",
				"to start the store empty, add --drop with its name",
			), stores[0].Name)
		}
	}
	if r.rows.Capped {
		r.report.note("Watermarks go back to %s. Windows that closed after that time can emit again, with later records only. Records "+
			"that were dropped as late return only from an earlier savepoint.", r.opts.Watermark.UTC().Format(time.RFC3339))
	}
	return nil
}

// savedStoresOf returns the saved changelogs of a sub-topology's stores.
func (r *restore) savedStoresOf(sub *graph.Sub) (stores []savepoint.Topic) {
	for _, c := range r.comparison.Changes {
		if t, ok := r.manifest.Topic(c.Stored); ok && slices.Contains(sub.Stores, c.Node) && !r.isDropped(c) {
			stores = append(stores, t)
		}
	}
	return stores
}

// formerReader returns a store whose task read an input at the savepoint, or else the first store. A release can combine stores that
// were in different tasks, and only the offset metadata of its own former inputs says which windows a store has closed.
func (r *restore) formerReader(in *input, stores []savepoint.Topic) savepoint.Topic {
	if len(stores) == 0 {
		return savepoint.Topic{}
	}
	i := slices.IndexFunc(stores, func(t savepoint.Topic) bool { return slices.Contains(r.formerInputs[t.Name], in.saved.Name) })
	return stores[max(i, 0)]
}

// readFormerInputs fills r.formerInputs from the savepoint's description of its topology, or else from its inventory.
func (r *restore) readFormerInputs() error {
	r.formerInputs = map[string][]string{}
	if len(r.manifest.Topology) == 0 {
		for _, t := range r.manifest.Topics {
			r.formerInputs[t.Name] = r.manifest.Inventory.Outline.InputsOf(t.Name)
		}
		return nil
	}
	var topology describe.Topology
	if err := json.Unmarshal(r.manifest.Topology, &topology); err != nil {
		return fmt.Errorf("savepoint %s: cannot read the description of its topology: %w", r.saved.Location, err)
	}
	for _, sub := range topology.Subs {
		var names []string
		for _, o := range sub.Operators {
			if o.Kind == "source" || o.Kind == "repartition-source" {
				names = append(names, r.savedInputsOf(o)...)
			}
		}
		for _, o := range sub.Operators {
			if o.Store != nil {
				r.formerInputs[o.Store.Changelog] = names
			}
		}
	}
	return nil
}

// savedInputsOf returns the topic of a saved source operator, or the topics that its pattern matched.
func (r *restore) savedInputsOf(o describe.Operator) (names []string) {
	if _, ok := r.manifest.Topic(o.Topic); ok {
		return []string{o.Topic}
	}
	pattern, err := graph.NewPattern(o.Topic)
	for _, t := range r.manifest.Topics {
		if err == nil && t.Source && !t.Former && pattern.Matches(t.Name) {
			names = append(names, t.Name)
		}
	}
	return names
}

// savedMetas returns the metadata of a saved input by partition. It is missing if the offsets had expired, or if another tool had
// committed them.
func (r *restore) savedMetas(sub *graph.Sub, t savepoint.Topic) (metas []checkpoint.Meta) {
	for _, o := range r.savedOffsets(t) {
		meta, _ := o.Meta()
		switch {
		case o.Offset >= 0 && o.Metadata != "":
		case r.opts.Watermark != nil:
			meta = rows.AtWatermark(r.opts.Watermark.UnixMilli())
			r.report.note("The savepoint lacks watermarks, so event time resumes at %s. If the application had got further, final "+
				"results are emitted again; if it had not got as far, some are never emitted.", r.opts.Watermark.UTC().Format(time.RFC3339))
		case rows.ClosesByTime(sub):
			r.report.refuse("the savepoint has no watermarks for topic %s, so closed windows would be emitted again; add --watermark TIME "+
				"with the event time that the application had reached", t.Name)
		}
		if len(sub.Stores) == 0 { // the stores have moved downstream of a new repartition topic
			meta.Stores, meta.Frontiers = nil, nil
		}
		metas = append(metas, meta)
	}
	return metas
}

// inheritedMetas returns the metadata for an input that is new to a task with state: that of the task's former inputs. This is
// what lets a job keep its task count behind a new Repartition. If the former inputs are unknown, it returns own.
func (r *restore) inheritedMetas(sub *graph.Sub, in *input, former []string, own []checkpoint.Meta, tasks int32) []checkpoint.Meta {
	if len(former) == 0 {
		return own
	}
	metas := slices.Repeat([]checkpoint.Meta{checkpoint.NoMeta}, int(tasks))
	for _, name := range former {
		t, isSaved := r.manifest.Topic(name)
		saved := r.savedMetas(sub, t)
		if !isSaved && (len(own) == 0 || !in.internal()) { // otherwise a backfill has made both the input and its stores
			saved = r.metasOfRemovedInput(name, tasks)
		}
		for p, meta := range saved {
			// Inputs of one task differ only if it reads a feedback topic. The earliest stage, which a new input joins, is furthest.
			if p < len(metas) && meta.Task >= metas[p].Task {
				metas[p] = meta
				metas[p].Partition, metas[p].Idle = eventtime.None, false
			}
		}
	}
	if in.internal() {
		r.report.note("Topic %s is a new input of existing state, and takes over the watermarks of its tasks. If a source has grown, "+
			"records of one key from before and after the growth may be reordered.", in.topic)
	}
	return metas
}

// onlyAddsPartitions reports whether an input is a source whose added partitions, if any, move no state. They then start without a
// watermark, as in a running job. One inherited from another partition could make records late that the job has counted.
func (r *restore) onlyAddsPartitions(in *input) bool {
	sub := r.plan.SubOf(in.node)
	resized := func(n *graph.Node) bool {
		topic := r.plan.RepartitionTopic(n)
		saved, _ := r.manifest.Topic(r.storedName(topic))
		return saved.Partitions() != r.layout.Partitions(topic)
	}
	return !in.internal() && r.isSavedTopic(in.topic) && len(sub.Stores) == 0 && !slices.ContainsFunc(sub.Repartitions, resized)
}

// setMetas adapts metadata by saved partition to the input's present partitions.
func (r *restore) setMetas(in *input, saved []checkpoint.Meta) {
	count := int32(len(in.offsets))
	for p, meta := range saved {
		r.rows.Offsets = append(r.rows.Offsets, checkpoint.Offset{Topic: in.topic, Partition: int32(p), Meta: meta})
	}
	metas := slices.Repeat([]checkpoint.Meta{checkpoint.NoMeta}, int(count))
	if r.onlyAddsPartitions(in) {
		copy(metas, saved)
	} else if len(saved) > 0 {
		rescaled, skew, err := rows.Rescale(r.plan, in.node, saved, count)
		if err != nil {
			r.report.refuse("%v", err)
			return
		}
		if metas = rescaled; !skew.IsZero() {
			r.report.require(r.opts.AcceptSkew, "--accept-skew", "going from %d to %d partitions merges tasks of topic %s whose "+
				"watermarks differ (%v); all continue at the latest, so records before it can be late (a multiple of %[1]d avoids that)",
				len(saved), count, in.topic, skew)
		}
	}
	for p, meta := range metas {
		if limit := r.opts.Watermark; limit != nil && max(meta.Partition, meta.Task) > limit.UnixMilli() {
			var err error
			if meta, err = rows.CapWatermark(r.plan, in.node, meta, limit.UnixMilli()); err != nil {
				r.report.refuse("%v", err)
			}
			r.rows.Capped = true
		}
		if r.opts.Watermark != nil || r.opts.Sources != "" { // time may go back, and all records up to the saved order time would tie
			meta.Order = ""
		}
		meta.Topic, meta.Partitions = r.topics.Catalog.ID(in.topic), count // step 6 sets the IDs of the new internal topics
		if _, err := meta.Encode(); err != nil {
			r.report.refuse("topic %s, partition %d: %v", in.topic, p, err)
		}
		in.offsets[p].Meta = meta
	}
}
