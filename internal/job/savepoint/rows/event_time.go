package rows

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// ErrNotDrained is wrapped by the errors of a restore that would succeed with a drained savepoint.
var ErrNotDrained = errors.New(`take a new savepoint with "streamrun savepoint take --drain"`)

// Skew is the range of the watermarks of merged tasks. All new tasks start at Max, so later records below it can be late.
type Skew struct{ Min, Max int64 }

// IsZero reports whether no task's watermark advances.
func (s Skew) IsZero() bool { return s.Min == s.Max }

// String describes the skew.
func (s Skew) String() string {
	switch {
	case s.IsZero():
		return "none"
	case s.Min == eventtime.None:
		return "a task without a watermark advances to " + formatTime(s.Max)
	}
	const longest = int64(1<<63-1) / int64(time.Millisecond)
	gap := time.Duration(min(uint64(s.Max-s.Min), uint64(longest))) * time.Millisecond
	return fmt.Sprintf("%v, from %s to %s", gap, formatTime(s.Min), formatTime(s.Max))
}

func formatTime(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }

// isSplit reports whether each new task p of a sub-topology takes all its keys from the old task p mod from. The built-in
// partitioners take a hash modulo the count, so that holds for any multiple.
func isSplit(s *graph.Sub, from, to int32) bool {
	return from > 0 && to%from == 0 && !slices.ContainsFunc(s.Sources, func(n *graph.Node) bool { return n.CustomPartitioner != nil })
}

// ClosesByTime reports whether a sub-topology has windows, join buffers, timers or expiring rows.
func ClosesByTime(s *graph.Sub) bool {
	return slices.ContainsFunc(s.Stores, (*graph.Node).ClosesByTime)
}

// Rescale returns the offset metadata of each partition of a source or repartition source after a restore, which may change its
// count. saved is indexed by the old partition.
func Rescale(p *graph.Plan, source *graph.Node, saved []checkpoint.Meta, partitions int32) ([]checkpoint.Meta, Skew, error) {
	from, sub := int32(len(saved)), p.SubOf(source)
	saved, err := withContinuedOrder(saved)
	if err != nil {
		return nil, Skew{}, fmt.Errorf("topic %s: %w", p.TopicOf(source), err)
	}
	switch {
	case from == partitions:
		return saved, Skew{}, nil
	case from == 0:
		return slices.Repeat([]checkpoint.Meta{checkpoint.NoMeta}, int(partitions)), Skew{}, nil
	}
	for partition, m := range saved {
		if len(m.Stores) > 0 {
			return nil, Skew{}, fmt.Errorf("cannot change the partition count of %s: the task of partition %d was closing windows at the "+
				"savepoint; %w", p.TopicOf(source), partition, ErrNotDrained)
		}
	}
	if isSplit(sub, from, partitions) {
		return slices.Repeat(saved, int(partitions/from)), Skew{}, nil
	}
	merged, skew := merge(saved)
	merged.Order, err = continuedOrder(saved...)
	if !ClosesByTime(sub) { // nothing has closed, so no task needs to advance
		merged.Task, skew = skew.Min, Skew{}
	}
	return slices.Repeat([]checkpoint.Meta{merged}, int(partitions)), skew, err
}

// merge returns the event time of a task that has keys of all parents. It has closed only what all of them had, so that no open row
// is lost. Its watermark is that of the fastest parent, so that it closes the rest before a record can reopen a closed window.
func merge(parents []checkpoint.Meta) (checkpoint.Meta, Skew) {
	m := parents[0]
	m.Frontiers = slices.Clone(m.Frontiers)
	skew := Skew{m.Task, m.Task}
	for _, parent := range parents[1:] {
		skew = Skew{min(skew.Min, parent.Task), max(skew.Max, parent.Task)}
		m.Partition, m.Idle = min(m.Partition, parent.Partition), m.Idle && parent.Idle
		m.Fired, m.Frontiers = min(m.Fired, parent.Fired), earliestFrontiers(m.Frontiers, parent.Frontiers)
	}
	m.Task = skew.Max
	return m, skew
}

// earliestFrontiers returns the earlier frontier of each store. A store that lacks one on either side resumes at Meta.Fired.
func earliestFrontiers(a, b []checkpoint.Frontier) (list []checkpoint.Frontier) {
	for _, f := range a {
		if i := slices.IndexFunc(b, func(other checkpoint.Frontier) bool { return other.Store == f.Store }); i >= 0 {
			closed := min(f.Closed, b[i].Closed)
			list = append(list, checkpoint.Frontier{Store: f.Store, Closed: closed, Target: closed})
		}
	}
	return list
}

// CapWatermark returns the metadata of an input with all its watermarks lowered to at most ms.
func CapWatermark(p *graph.Plan, source *graph.Node, m checkpoint.Meta, ms int64) (checkpoint.Meta, error) {
	if len(m.Stores) > 0 {
		return m, fmt.Errorf("cannot lower the watermark of %s to --watermark: a task was closing windows at the savepoint; %w",
			p.TopicOf(source), ErrNotDrained)
	}
	m.Partition, m.Task, m.Fired = min(m.Partition, ms), min(m.Task, ms), min(m.Fired, ms)
	sub, saved := p.SubOf(source), m.Frontiers
	m.Frontiers = nil
	for _, n := range sub.Stores {
		hash := flow.StoreHash(n.Name)
		if i := slices.IndexFunc(saved, func(f checkpoint.Frontier) bool { return f.Store == hash }); i >= 0 {
			closed := min(saved[i].Closed, flow.Behind(ms, sub.Delays[n.ID]+n.FrontierLag()))
			m.Frontiers = append(m.Frontiers, checkpoint.Frontier{Store: saved[i].Store, Closed: closed, Target: closed})
		}
	}
	return m, nil
}

// AtWatermark returns the metadata of an input whose task has closed everything that is due at the watermark ms.
func AtWatermark(ms int64) checkpoint.Meta {
	return checkpoint.Meta{Partition: ms, Task: ms, Fired: ms}
}
