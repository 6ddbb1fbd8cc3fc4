package take

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/sys/version"
)

// write stores the data files and then the manifest.
func (t *taker) write(ctx context.Context, sp *savepoint.Savepoint, id string, s *subject, scratch *scratch, c *cut) (err error) {
	if err := t.step(StepFiles); err != nil {
		return err
	}
	for _, p := range s.partitions(s.withRole(inventory.Repartition)...) {
		if o := c.offsets[p].Offset; o >= 0 && o < c.starts[p] && s.required[p.Topic] && !t.opts.NoOffsets {
			return fmt.Errorf("%v: records were deleted before they were processed (committed offset %d, log start offset %d); to save "+
				"the state although it lacks the effect of those records, add --no-offsets", p, o, c.starts[p])
		}
	}
	m := &savepoint.Manifest{
		ID: id, App: t.app, Created: c.at.UTC().Truncate(time.Millisecond), Weir: version.Weir(), Cluster: s.cluster,
		Drained: c.drained, Unfiltered: t.opts.AnyRelease || t.opts.NoOffsets, PausedMs: c.paused.Milliseconds(),
		Inventory: withoutRequests(s.inventory), Topics: c.topics(s), ReplacedBy: t.opts.ReplacedBy, Deployment: t.opts.Deployment,
		Release: s.inventory.LastStarted(),
	}
	if !t.opts.AnyRelease {
		if m.Topology, err = json.Marshal(describe.Of(s.plan, t.guarantee())); err != nil {
			return err
		}
	}
	if m.Offsets, err = c.savedOffsets(t.lastRecords(ctx, s, c)); err != nil {
		return err
	}
	if h := t.opts.Handover; h != nil {
		m.Handover = &savepoint.Handover{InPlace: h.InPlace, Backup: h.Backup, Committed: slices.Clone(m.Offsets)}
	}
	if m.Files, err = t.writeFiles(ctx, sp, s, scratch, c); err != nil {
		return err
	}
	if err := t.step(StepManifest); err != nil {
		return err
	}
	return sp.Commit(ctx, m)
}

func (t *taker) guarantee() string {
	if t.job.ExactlyOnce {
		return "exactly_once"
	}
	return "at_least_once"
}

func (c *cut) topics(s *subject) (list []savepoint.Topic) {
	for _, name := range union(s.internal, s.sources, s.sinks) {
		t := savepoint.Topic{
			Name: name, ID: s.catalog.ID(name).String(), Role: s.role(name),
			Source: slices.Contains(s.sources, name), Sink: slices.Contains(s.sinks, name),
			Former: slices.Contains(s.former, name),
		}
		for _, p := range s.partitions(name) {
			t.Ends = append(t.Ends, max(c.ends[p], c.external[p]))
		}
		list = append(list, t)
	}
	return list
}

func (c *cut) savedOffsets(last map[client.TopicPartition]*savepoint.LastRecord) (list []savepoint.Offset, err error) {
	for p, o := range c.offsets {
		saved := savepoint.Offset{Topic: p.Topic, Partition: p.Partition, Offset: o.Offset, Epoch: o.Epoch, Last: last[p]}
		if !reflect.DeepEqual(o.Meta, checkpoint.NoMeta) {
			if saved.Metadata, err = o.Meta.Encode(); err != nil {
				return nil, fmt.Errorf("%v: %w", p, err)
			}
			saved.Watermarks = &savepoint.Watermarks{Partition: o.Meta.Partition, Task: o.Meta.Task, Fired: o.Meta.Fired}
		}
		list = append(list, saved)
	}
	return list, nil
}

func (t *taker) writeFiles(ctx context.Context, sp *savepoint.Savepoint, s *subject, scratch *scratch, c *cut) ([]savepoint.File, error) {
	partitions := s.partitions(s.copied(s.internal)...)
	var done, records atomic.Int64
	defer t.progress.repeat(func() string {
		return fmt.Sprintf("writing: %d of %d files, %d records", done.Load(), len(partitions), records.Load())
	})()
	offsets := map[int32][]checkpoint.Offset{}
	for p, o := range c.offsets {
		// The offsets of a former source may describe an earlier store of the same name, so they must not close rows.
		if !slices.Contains(s.former, p.Topic) {
			offsets[p.Partition] = append(offsets[p.Partition], o)
		}
	}
	return savepoint.WriteEach(ctx, partitions, func(ctx context.Context, p client.TopicPartition) (savepoint.File, error) {
		var closed int64
		from := c.neededFrom(p)
		f, err := sp.WriteFile(ctx, p.Topic, p.Partition, func(add func(savepoint.Record) error) error {
			add = counting(add, &records)
			if s.role(p.Topic) != inventory.Changelog {
				return scratch.logs.each(p, c.positions, add)
			}
			isClosed := t.closedRows(s, p, offsets[p.Partition])
			return scratch.stores.stores[p].Part.Rows(func(key, row []byte) error {
				if isClosed(key, row) {
					closed++
					return nil
				}
				if row == nil { // an empty value, which must not become a tombstone
					row = []byte{}
				}
				return add(savepoint.Record{Key: key, Value: row})
			})
		})
		f.From, f.Closed = from, closed
		done.Add(1)
		return f, err
	})
}

// counting adds to a shared counter in batches, so that concurrent writers do not contend for it.
func counting(add func(savepoint.Record) error, total *atomic.Int64) func(savepoint.Record) error {
	const batch = 1000
	n := 0
	return func(r savepoint.Record) error {
		if n++; n%batch == 0 {
			total.Add(batch)
		}
		return add(r)
	}
}

// closedRows returns the filter for the rows that the task of a changelog partition has closed.
func (t *taker) closedRows(s *subject, p client.TopicPartition, offsets []checkpoint.Offset) func(key, row []byte) bool {
	if !t.opts.AnyRelease && !t.opts.NoOffsets {
		for _, sub := range s.plan.Subs {
			for _, n := range sub.Stores {
				if s.plan.ChangelogTopic(n) == p.Topic {
					return rows.Closed(s.plan, n, offsets, p.Partition)
				}
			}
		}
	}
	return func(_, _ []byte) bool { return false }
}
