package topics

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/resume"
)

// ResumeChecker returns the checker for the inputs of a plan with this layout.
func (l *Layout) ResumeChecker(p *graph.Plan, logs resume.Logs) resume.Checker {
	c := resume.Checker{Plan: p, Partitions: l.Partitions, Added: l.Added, Returning: l.returning, Logs: logs}
	if started := l.started.Load(); started != nil {
		c.Started = *started
	}
	return c
}

// recordStarted notes the inputs for which all tasks have committed offsets.
func (l *Layout) recordStarted(inputs []string) { l.started.Store(&inputs) }

// CheckInputs adds to a comparison the first input whose task would fail to start. Inputs that the release adds are left to Compare,
// unless they have lost the offsets of an earlier release.
func (k *Manager) CheckInputs(ctx context.Context, l *Layout, c *releasecheck.Comparison) error {
	logs, err := k.readLogs(ctx, c)
	if err != nil {
		return err
	}
	checker := l.ResumeChecker(k.Plan, logs)
	checker.Added, checker.Returning, checker.Started = k.added(c.Next), k.returning(c.Next), c.Next.Inputs
	restores := c.Verdict == releasecheck.NeedsRestore || c.Verdict == releasecheck.NeedsBackfill
	for _, in := range logs.inputs(k, l) {
		if fault, ok := errors.AsType[*resume.Error](checker.CheckReturning(ctx, in)); ok { // a restore would read it from its start
			fault.Subject = in.Topic
			c.Refuse(fault.Problem)
			return nil
		}
		if checker.Added[in.Topic] {
			continue
		}
		switch fault, ok := errors.AsType[*resume.Error](checker.Check(ctx, in)); { // logs makes no requests, so there is no other error
		case !ok:
		case fault.Fault == resume.LostOffset:
			c.RequireRestore(fault.Problem)
			return nil
		case !restores: // a restore makes these checks itself, and can be given consent
			fault.Subject = in.Topic
			c.Refuse(fault.Problem)
			return nil
		}
	}
	return nil
}

// listedLogs is a resume.Logs that has read everything beforehand.
type listedLogs struct {
	bounds    topicio.Ranges // from before the offsets: a task that is starting commits those before it writes anything
	committed map[string]map[int32]checkpoint.Offset
	ends      map[client.TopicPartition]int64 // from after the offsets, which a running job may have moved beyond bounds
}

func (k *Manager) readLogs(ctx context.Context, c *releasecheck.Comparison) (logs listedLogs, err error) {
	var names []string
	for _, change := range c.Changes {
		if change.Topic != "" && change.Stored != "" {
			names = append(names, change.Topic)
		}
	}
	for _, n := range k.Plan.Nodes {
		if n.Kind == graph.Source {
			names = append(names, n.Topic)
		}
	}
	if names = slices.DeleteFunc(names, func(name string) bool { return k.Catalog.Known(name) == nil }); len(names) == 0 {
		return logs, nil
	}
	if logs.bounds, err = topicio.Bounds(ctx, k.Client, topicio.HighWatermark, names...); err != nil {
		return logs, err
	}
	offsets, err := k.groupOffsets(ctx)
	if err != nil || len(offsets) == 0 {
		return logs, err
	}
	if logs.ends, err = topicio.List(ctx, k.Client, topicio.HighWatermark, names...); err != nil {
		return logs, err
	}
	logs.committed = map[string]map[int32]checkpoint.Offset{}
	beyondEnd := kadm.Offsets{}
	for _, o := range offsets {
		if logs.committed[o.Topic] == nil {
			logs.committed[o.Topic] = map[int32]checkpoint.Offset{}
		}
		logs.committed[o.Topic][o.Partition] = o
		if end, ok := logs.ends[client.Partition(o.Topic, o.Partition)]; ok && o.Offset > end {
			beyondEnd.AddOffset(o.Topic, o.Partition, o.Offset, o.Epoch)
		}
	}
	truncated, err := client.FindTruncated(ctx, k.Admin, beyondEnd)
	truncated.Each(func(divergence kadm.Offset) {
		if o := logs.committed[divergence.Topic][divergence.Partition]; divergence.At >= 0 {
			o.Offset = divergence.At
			logs.committed[o.Topic][o.Partition] = o
		}
	})
	return logs, err
}

func (logs listedLogs) inputs(k *Manager, l *Layout) (list []resume.Input) {
	for _, s := range k.Plan.Subs {
		for _, n := range s.Sources {
			topic := k.Plan.TopicOf(n)
			for partition := range l.Partitions(topic) {
				p := client.Partition(topic, partition)
				at, isCommitted := logs.committed[topic][partition]
				end, exists := logs.ends[p]
				if !isCommitted {
					at.Offset = -1
				} else if !exists {
					continue // the checks of the topics report that
				}
				list = append(list, resume.Input{
					TopicPartition: p, Sub: s, IsInternal: n.Kind == graph.RepartitionSource, TopicID: k.Catalog.ID(topic), Committed: at,
					Start: logs.bounds[p].From, End: end,
				})
			}
		}
	}
	return list
}

// HighWatermarks implements resume.Logs.
func (logs listedLogs) HighWatermarks(_ context.Context, partitions ...client.TopicPartition) (ends []int64, _ error) {
	for _, p := range partitions {
		ends = append(ends, logs.bounds[p].To)
	}
	return ends, nil
}

// HasRecords implements resume.Logs.
func (logs listedLogs) HasRecords(_ context.Context, topic string) (bool, error) {
	for p, r := range logs.bounds {
		if p.Topic == topic && r.To > 0 {
			return true, nil
		}
	}
	return false, nil
}

// Committed implements resume.Logs.
func (logs listedLogs) Committed(_ context.Context, topic string) (map[int32]checkpoint.Offset, error) {
	return logs.committed[topic], nil
}
