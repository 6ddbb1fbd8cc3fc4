package releasecheck

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// compareOffsets checks that the committed offsets tell each task which windows it has closed.
func (c *comparer) compareOffsets(p *graph.Plan, tasks []int32) {
	if c.facts.Offsets == nil {
		return
	}
	c.Next.Adopted = nil
	for _, s := range p.Subs {
		inputs, byTask := inventory.SourceTopics(p, s), make([][]checkpoint.Offset, tasks[s.ID])
		for _, o := range c.facts.Offsets {
			if o.Offset >= 0 && int(o.Partition) < len(byTask) && slices.Contains(inputs, o.Topic) {
				byTask[o.Partition] = append(byTask[o.Partition], o)
			}
		}
		var missing []string
		for partition, offsets := range byTask {
			if id := fmt.Sprintf("%d_%d", s.ID, partition); !c.knowsWatermark(p, s, id, offsets) {
				missing = append(missing, id)
			}
		}
		if len(missing) > 0 {
			c.refuse("the committed offsets of %s have no watermarks, as after a rewrite with kafka-consumer-groups.sh, so tasks %s would "+
				"emit closed windows again", strings.Join(inputs, ", "), strings.Join(missing, ", ")).Advise(
				remedy.Otherf("start once with resume-watermark (Config.ResumeWatermarks) set to the watermarks that they had, as in "+
					"%s=2025-01-31T12:00:00Z", missing[0]),
				remedy.Otherf(`to return to the state and offsets of a savepoint instead, run "streamrun restore"`))
		}
		for _, n := range s.Stores {
			c.compareGrace(p.ChangelogTopic(n), n, byTask)
		}
	}
}

// hasMeta reports whether Weir committed the offset.
func hasMeta(o checkpoint.Offset) bool { return o.Meta.Partitions > 0 || o.Meta.Task != eventtime.None }

// knowsWatermark reports whether a task can resume: it has a committed or supplied watermark, or needs none.
func (c *comparer) knowsWatermark(p *graph.Plan, s *graph.Sub, task string, offsets []checkpoint.Offset) bool {
	if len(offsets) == 0 || slices.ContainsFunc(offsets, hasMeta) {
		return true
	}
	partition := int(offsets[0].Partition)
	i := slices.IndexFunc(s.Stores, func(n *graph.Node) bool {
		ends, known := c.facts.Ends[p.ChangelogTopic(n)]
		return n.ResumesFromWatermark() && (!known || partition < len(ends) && ends[partition] > 0)
	})
	if i < 0 {
		return true
	}
	at, supplied := p.ResumeWatermarks[task]
	if !supplied {
		at, supplied = p.ResumeWatermarks[graph.AllTasks]
	}
	if supplied {
		for _, o := range offsets {
			o.Meta = checkpoint.Meta{Partition: at.UnixMilli(), Task: at.UnixMilli(), Fired: at.UnixMilli()}
			c.Resume = append(c.Resume, o)
		}
		c.stopFirst("task %s resumes at the supplied watermark %s", task, at.UTC().Format(time.RFC3339Nano))
		return true
	}
	// A task without input never commits, so a job can run indefinitely on such offsets once they were accepted.
	position := fmt.Sprintf("%s/%d@%d", offsets[0].Topic, partition, offsets[0].Offset)
	stored := c.stored.Topics[p.ChangelogTopic(s.Stores[i])]
	if mayBeAccepted := stored.Role == "" || stored.Unknown.Watermarks; !mayBeAccepted && !slices.Contains(c.stored.Adopted, position) {
		return false
	}
	c.Next.Adopted = append(c.Next.Adopted, position)
	c.Warnings = append(c.Warnings, fmt.Sprintf("the committed offsets of task %s have no watermark, so %s may emit closed "+
		"windows again; set resume-watermark to prevent that", task, c.SubjectOf(s.Stores[i])))
	return true
}

// compareGrace refuses a new grace period unless every task has committed how far the store has closed. Otherwise that would be
// computed from the old watermark and the new grace period, which loses or repeats final results.
func (c *comparer) compareGrace(topic string, n *graph.Node, byTask [][]checkpoint.Offset) {
	stored := c.stored.Topics[topic]
	i := slices.IndexFunc(c.Changes, func(change Change) bool { return change.Stored == topic })
	hasChanged := stored.Role != "" && !stored.Unknown.Grace && stored.Grace != n.Grace
	if !hasChanged || i < 0 || c.Changes[i].Action == Backfilled || n.Store.Window == "" {
		return
	}
	change, was, is := &c.Changes[i], time.Duration(stored.Grace)*time.Millisecond, time.Duration(n.Grace)*time.Millisecond
	change.note("grace period from %v to %v", was, is)
	hash := flow.StoreHash(n.Name)
	hasFrontier := func(o checkpoint.Offset) bool {
		return slices.ContainsFunc(o.Meta.Frontiers, func(f checkpoint.Frontier) bool { return f.Store == hash })
	}
	for partition, offsets := range byTask {
		resumes := slices.ContainsFunc(c.Resume, func(r checkpoint.Offset) bool {
			return len(offsets) > 0 && r.Topic == offsets[0].Topic && r.Partition == offsets[0].Partition
		})
		closed := resumes || slices.ContainsFunc(offsets, func(o checkpoint.Offset) bool { return o.Meta.Fired != eventtime.None })
		if closed && !slices.ContainsFunc(offsets, hasFrontier) {
			change.Action = Incompatible
			change.refuse("%s: the grace period is now %v but was %v, and partition %d has not committed which windows it has closed, so "+
				"final results would be lost or repeated", change.subject(), is, was, partition).
				Advise(remedy.Otherf("deploy with the previous grace period, let every task start, then change it"))
			return
		}
	}
}
