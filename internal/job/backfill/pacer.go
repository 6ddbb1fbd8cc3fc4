package backfill

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/topics"
)

// An input is one partition that the side run reads.
type input struct {
	client.TopicPartition
	node  *graph.Node // of the slice
	rank  int         // see graph.Plan.WatermarkRank
	depth int         // the number of repartition topics that lead to it, including its own
}

// pacer implements task.Pacer.
type pacer struct {
	inputs   []input
	byTask   map[task.ID][]input // in the task's order
	outgrown atomic.Bool         // a source has gained partitions

	outOfOrder atomic.Int64

	mu        sync.Mutex // guards the fields below
	limits    map[input]task.Limit
	version   int
	positions map[input]task.Progress
	settled   map[task.ID]bool // under the present version
}

var standstill = task.Limit{Offset: 0, Floor: math.MinInt64, Ceiling: math.MinInt64}

// newPacer returns a pacer that lets no source be read and no watermark move. Other inputs wait for the sources in merged.
func newPacer(slice *graph.Plan, layout *topics.Layout, isOrdered bool, merged map[*graph.Node]bool) *pacer {
	p := &pacer{
		byTask: map[task.ID][]input{}, limits: map[input]task.Limit{}, positions: map[input]task.Progress{}, settled: map[task.ID]bool{},
	}
	for _, sub := range slice.Subs {
		for _, n := range sub.Sources {
			limit, rank := standstill, slice.WatermarkRank(n)
			depth := len(slices.DeleteFunc(slice.Upstream(n), func(up *graph.Node) bool { return up.Kind != graph.RepartitionSource }))
			if n.Kind == graph.RepartitionSource {
				limit.Offset = math.MaxInt64
			}
			// A predecessor may have left records that wait for their turn.
			limit.Continues, limit.IsProvisional, limit.Promise = isOrdered, len(merged) > 0, eventtime.Infinite
			if merged[n] {
				limit.Promise = eventtime.None
			}
			for number := range layout.Partitions(slice.TopicOf(n)) {
				in, id := input{client.Partition(slice.TopicOf(n), number), n, rank, depth}, task.ID{Sub: sub.ID, Partition: number}
				p.inputs, p.byTask[id], p.limits[in] = append(p.inputs, in), append(p.byTask[id], in), limit
			}
		}
	}
	return p
}

// distinct returns the values that a field has in any input, in ascending order.
func (p *pacer) distinct(field func(input) int) (values []int) {
	for _, in := range p.inputs {
		values = append(values, field(in))
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// Limits implements task.Pacer. A task with a partition that was added after the planning reads nothing.
func (p *pacer) Limits(id task.ID, inputs int) (limits []task.Limit, version int) {
	if inputs != len(p.byTask[id]) {
		p.outgrown.Store(true)
		return slices.Repeat([]task.Limit{standstill}, inputs), -1
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, in := range p.byTask[id] {
		limits = append(limits, p.limits[in])
	}
	return limits, p.version
}

// Report implements task.Pacer.
func (p *pacer) Report(id task.ID, version int, positions []task.Progress, settled bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.settled[id] = settled && version == p.version
	for i, in := range p.byTask[id] {
		p.positions[in] = positions[i]
	}
}

// CountOutOfOrder implements task.Pacer.
func (p *pacer) CountOutOfOrder(records int64) { p.outOfOrder.Add(records) }

// move changes the limits of all inputs at once.
func (p *pacer) move(change func(input, *task.Limit)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for in, limit := range p.limits {
		if change(in, &limit); limit != p.limits[in] {
			p.limits[in] = limit
			p.version++
			clear(p.settled)
		}
	}
}

// A reading is what the tasks have reported.
type reading struct {
	positions     map[input]task.Progress
	started       bool  // every task has reported its positions
	settled       bool  // every task has settled at them, and every source is at its limit unless that is provisional
	isProvisional bool  // see task.Limit
	read          int64 // the sum of the positions in the sources
	remaining     int64 // offsets up to the limits of the sources
}

func (p *pacer) read() reading {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := reading{positions: maps.Clone(p.positions), started: len(p.positions) == len(p.inputs)}
	r.settled = true
	for in, at := range p.positions {
		limit := p.limits[in]
		if r.isProvisional = limit.IsProvisional; in.node.Kind == graph.Source {
			r.read, r.remaining = r.read+at.Processed, r.remaining+max(limit.Offset-at.Processed, 0)
			r.settled = r.settled && (limit.IsProvisional || at.Processed >= limit.Offset)
		}
	}
	for id := range p.byTask {
		r.settled = r.settled && p.settled[id]
	}
	return r
}

// hasProcessed reports whether each input has reached the offset that target returns for it.
func (r reading) hasProcessed(target func(input) int64) bool {
	for in, at := range r.positions {
		if at.Processed < target(in) {
			return false
		}
	}
	return true
}

// processed returns the offset of the first unprocessed record of a partition.
func (r reading) processed(p client.TopicPartition) int64 {
	for in, at := range r.positions {
		if in.TopicPartition == p {
			return at.Processed
		}
	}
	return 0
}
