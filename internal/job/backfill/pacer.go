package backfill

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/topics"
)

// An input is one partition that the side run reads.
type input struct {
	client.TopicPartition
	node *graph.Node // of the slice
	rank int         // see graph.Plan.WatermarkRank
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
	positions map[input]int64
	settled   map[task.ID]bool // under the present version
}

var standstill = task.Limit{Offset: 0, Floor: math.MinInt64, Ceiling: math.MinInt64}

// newPacer returns a pacer that lets no source be read and no watermark move.
func newPacer(slice *graph.Plan, layout *topics.Layout, isOrdered bool) *pacer {
	p := &pacer{byTask: map[task.ID][]input{}, limits: map[input]task.Limit{}, positions: map[input]int64{}, settled: map[task.ID]bool{}}
	for _, sub := range slice.Subs {
		for _, n := range sub.Sources {
			limit, rank := standstill, slice.WatermarkRank(n)
			if n.Kind == graph.RepartitionSource {
				limit.Offset = math.MaxInt64
			}
			limit.Continues = isOrdered // a predecessor may have left records in lanes
			for number := range layout.Partitions(slice.TopicOf(n)) {
				in, id := input{client.Partition(slice.TopicOf(n), number), n, rank}, task.ID{Sub: sub.ID, Partition: number}
				p.inputs, p.byTask[id], p.limits[in] = append(p.inputs, in), append(p.byTask[id], in), limit
			}
		}
	}
	return p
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
func (p *pacer) Report(id task.ID, version int, positions []int64, settled bool) {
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
	positions map[input]int64
	started   bool  // every task has reported its positions
	settled   bool  // every task has settled at them, and every source is at its limit
	read      int64 // the sum of the positions in the sources
	remaining int64 // offsets up to the limits of the sources
}

func (p *pacer) read() reading {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := reading{positions: maps.Clone(p.positions), started: len(p.positions) == len(p.inputs)}
	for in, at := range p.positions {
		if in.node.Kind == graph.Source {
			r.read, r.remaining = r.read+at, r.remaining+max(p.limits[in].Offset-at, 0)
		}
	}
	r.settled = r.remaining == 0
	for id := range p.byTask {
		r.settled = r.settled && p.settled[id]
	}
	return r
}
