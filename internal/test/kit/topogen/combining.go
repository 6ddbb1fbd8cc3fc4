package topogen

import (
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/model/batch"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// Combining says when the buffers of a job fold records.
type Combining int

// The choices of combining. Generated input is too short for a bypass, so the engine's own choice is to fold.
const (
	CombiningOn Combining = iota
	CombiningOff
	CombiningSwitched // at random, whenever a buffer is empty
)

// force applies the choice to a topology.
func (c Combining) force(top *stream.Topology, seed uint64) {
	var calls atomic.Int64
	switch c {
	case CombiningOff:
		graph.Of(top).ForcedCombining = func() flow.Combining { return flow.Off }
	case CombiningSwitched:
		graph.Of(top).ForcedCombining = func() flow.Combining { return flow.Combining(batch.Mix(int64(seed), calls.Add(1)) % 3) }
	}
}

// GenerateCombining is like Generate, for a job with a repartition that combines. Few random jobs have one.
func GenerateCombining(seed uint64) Case {
	pairs := slices.DeleteFunc(slices.Clone(Pairs()), func(p Pair) bool {
		return p.From != batch.Rekey && p.From != batch.Repartition || p.To != batch.Aggregate && !slices.Contains(batch.Windows, p.To)
	})
	for attempt := range uint64(1 << 16) {
		c := generate(seed<<16+seed+attempt, pairs, (*generator).chooseConditions)
		plan, err := hooks.PlanOf(c.Final().Topology(), "")
		if err == nil && slices.ContainsFunc(plan.Nodes, func(n *graph.Node) bool { return n.Combined != nil }) {
			return c
		}
	}
	panic("no generated job combines")
}

// heldUntilCommit delays records with a Combine, and changes nothing else. Only the records of a key that have the same timestamp,
// window and watermark share an accumulator.
func heldUntilCommit(s records) records {
	type keyed struct {
		key         string
		time, value int64
		window      window.Span
	}
	wrap := func(r record) keyed { return keyed{r.Key, r.Time.UnixMilli(), r.Value, r.Window} }
	return s.MapRecord(wrap).Combine(func() stream.Combiner[keyed, []keyed] {
		held := map[string][3]int64{}
		return stream.Combiner[keyed, []keyed]{
			Passes: func(v keyed, watermark int64) bool {
				first, ok := held[v.key]
				own := [3]int64{v.time, watermark, v.window.StartMs() + v.window.EndMs()}
				if !ok {
					held[v.key] = own
				}
				return ok && first != own
			},
			Add: func(list []keyed, v keyed, _ bool) []keyed { return append(list, v) },
			Emit: func(list []keyed, emit func(keyed)) {
				delete(held, list[0].key)
				for _, v := range list {
					emit(v)
				}
			},
		}
	}).MapRecord(func(r stream.Record[string, keyed]) int64 { return r.Value.value })
}
