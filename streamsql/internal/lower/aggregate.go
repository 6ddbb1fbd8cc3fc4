package lower

import (
	"iter"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/operator"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/window"
)

type accumulator = operator.Accumulator

// aggregate returns every change of an aggregate, with failures among them.
func (j *Job) aggregate(n *plan.Aggregate) changes {
	g := operator.NewAggregation(n)
	switch {
	case n.NeedsProcessor():
		return process(j, n.Info(), j.keyed(n.Info(), n.Inputs[0], "input"), operator.NewGroup(n))
	case n.Windows == nil:
		return stream.Changes(j.groupTable(n)).FlatMap(func(c stream.Change[accumulator]) iter.Seq[change] {
			return g.Results(orZero(c.Old), orZero(c.New), window.Span{})
		})
	case n.Final:
		return results(n, j.windowTable(n).Final())
	}
	return stream.Changes(stream.ByWindow(j.windowTable(n))).
		FlatMapRecord(func(r stream.Record[window.Key[string], stream.Change[accumulator]]) iter.Seq[change] {
			return g.Results(orZero(r.Value.Old), orZero(r.Value.New), r.Key.Span)
		}).
		SelectKeyRecord(func(r stream.Record[window.Key[string], change]) string { return r.Key.Key })
}

// results turns accumulators into rows, without retractions.
func results(n *plan.Aggregate, s stream.Stream[string, accumulator]) changes {
	g := operator.NewAggregation(n)
	return s.FlatMapRecord(func(r stream.Record[string, accumulator]) iter.Seq[change] { return g.Results(nil, r.Value, r.Window) })
}

func (j *Job) groupTable(n *plan.Aggregate) stream.Table[string, accumulator] {
	defer j.locate(n.At)
	return memoized(&j.groups, n, func() stream.Table[string, accumulator] {
		defer j.declareStore(n.Info(), n.Name, n.StoreSignature())
		j.top.AnyOrder(n.Name)
		return j.keyed(n.Info(), n.Inputs[0], "input").GroupByKey().Summarize(n.Name, operator.NewAggregation(n).Summary())
	})
}

func (j *Job) windowTable(n *plan.Aggregate) stream.WindowedTable[string, accumulator] {
	defer j.locate(n.At)
	return memoized(&j.windows, n, func() stream.WindowedTable[string, accumulator] {
		defer j.declareStore(n.Info(), n.Name, n.StoreSignature())
		grouped, summary, w := j.keyed(n.Info(), n.Inputs[0], "input").GroupByKey(), operator.NewAggregation(n).Summary(), n.Windows
		if w.Session {
			return grouped.Sessions(window.Gap(millis(w.Size))).Summarize(n.Name, summary)
		}
		j.top.AnyOrder(n.Name)
		fixed := window.Hopping(millis(w.Size), millis(w.Advance)).Offset(millis(plan.FloorMod(w.Offset+n.ShiftMs, w.Advance)))
		return grouped.Windowed(fixed).Summarize(n.Name, summary)
	})
}

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
