package topogen

import (
	"fmt"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/internal/test/kit/model/batch"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

type (
	grouped  = stream.Grouped[string, int64]
	windowed = stream.WindowedTable[string, int64]
)

var builtInSum = aggregate.Sum(stream.Identity[int64])

// grouped groups input number slot of a node. After a Rekey it may use GroupBy, which then leaves the keys as they are.
func (b *builder) grouped(n node, slot int) grouped {
	s := b.streams[n.In[slot]]
	if !b.Regroups(n.Node, slot) {
		return s.GroupByKey()
	}
	name, key := fmt.Sprint(n.name, "-by-", slot), keyOf(node{Node: b.Nodes[n.In[slot]]})
	if n.is(1, 3) {
		return s.GroupBy(name, key, b.resized...)
	}
	return s.GroupByRecord(name, onRecord(key), b.resized...)
}

// A method is one of the ways to declare the same aggregate.
type method int

const (
	byCount method = iota
	byReduce
	bySummarize
	byMerging
	byAggregate
)

// declaresMerge reports whether an aggregate that could use Aggregate uses AggregateCombined.
func (n node) declaresMerge() bool { return !n.Folds() && !n.is(0, 3) }

func (n node) method() method {
	switch {
	case n.Counts() && n.is(0, 2):
		return byCount
	case n.is(0, 4):
		return byReduce
	case n.Folds():
		return byAggregate
	case n.is(2, 4):
		return bySummarize
	case n.is(3, 4):
		return byMerging
	}
	return byAggregate
}

func forever(n node, g grouped) records {
	trigger := stream.EveryRecords(int(n.A))
	if n.is(4, 5) {
		c := g.Cogroup(add).Forever(trigger)
		if n.Variant == 1 {
			c = c.Afresh()
		}
		if n.is(1, 2) {
			return c.AggregateMerged(n.name, zero, add)
		}
		return c.Aggregate(n.name, zero)
	}
	f := g.Forever(trigger)
	if n.Variant == 1 {
		f = f.Afresh()
	}
	switch n.method() {
	case byCount:
		return f.Count(n.name)
	case byReduce:
		return f.Reduce(n.name, n.Add)
	case bySummarize:
		return f.Summarize(n.name, builtInSum)
	case byMerging:
		return f.AggregateMerged(n.name, zero, n.Add, add)
	}
	return f.Aggregate(n.name, zero, n.Add)
}

func fixedOf(n node) window.Fixed {
	if n.Window() == batch.Hopping {
		return window.Hopping(millis(n.A*n.B), millis(n.B)).Grace(millis(n.Grace))
	}
	return window.Tumbling(millis(n.A)).Grace(millis(n.Grace))
}

func sessionOf(n node) window.Session { return window.Gap(millis(n.A)).Grace(millis(n.Grace)) }

func slideOf(n node) window.Slide { return window.Sliding(millis(n.A)).Grace(millis(n.Grace)) }

func growingOf(n node) window.Growing {
	return window.Cumulative(millis(n.B), window.Tumbling(millis(n.A*n.B))).Grace(millis(n.Grace))
}

// windows builds a window aggregate. Calling late declares the stream of its late records.
func (b *builder) windows(n node) (t windowed, late func() records) {
	g := b.grouped(n, 0)
	if len(n.In) > 1 {
		return cogroupedWindows(n, g, b.grouped(n, 1))
	}
	switch n.Window() {
	case batch.Session:
		w := g.Sessions(sessionOf(n))
		return sessionsAggregate(n, w), func() records { return w.Late() }
	case batch.Sliding:
		w := g.Sliding(slideOf(n))
		return slidingAggregate(n, w), func() records { return w.Late() }
	case batch.Cumulative:
		w := g.Cumulative(growingOf(n))
		return cumulativeAggregate(n, w), func() records { return w.Late() }
	}
	w := g.Windowed(fixedOf(n))
	return fixedAggregate(n, w), func() records { return w.Late() }
}

func fixedAggregate(n node, w stream.Windowed[string, int64]) windowed {
	switch n.method() {
	case byCount:
		return w.Count(n.name)
	case byReduce:
		return w.Reduce(n.name, n.Add)
	case bySummarize:
		return w.Summarize(n.name, builtInSum)
	case byMerging:
		return w.AggregateMerged(n.name, zero, n.Add, add)
	}
	if n.declaresMerge() {
		return w.AggregateCombined(n.name, zero, n.Add, add)
	}
	return w.Aggregate(n.name, zero, n.Add)
}

func sessionsAggregate(n node, w stream.Sessions[string, int64]) windowed {
	switch n.method() {
	case byCount:
		return w.Count(n.name)
	case byReduce:
		return w.Reduce(n.name, n.Add)
	case bySummarize:
		return w.Summarize(n.name, builtInSum)
	}
	return w.Aggregate(n.name, zero, n.Add, add)
}

func slidingAggregate(n node, w stream.Sliding[string, int64]) windowed {
	switch n.method() {
	case byCount:
		return w.Count(n.name)
	case byReduce:
		return w.Reduce(n.name, n.Add)
	case bySummarize:
		return w.Summarize(n.name, builtInSum)
	case byMerging:
		return w.AggregateMerged(n.name, zero, n.Add, add)
	}
	return w.Aggregate(n.name, zero, n.Add)
}

func cumulativeAggregate(n node, w stream.Cumulative[string, int64]) windowed {
	switch n.method() {
	case byCount:
		return w.Count(n.name)
	case byReduce:
		return w.Reduce(n.name, n.Add)
	case bySummarize:
		return w.Summarize(n.name, builtInSum)
	case byMerging:
		return w.AggregateMerged(n.name, zero, n.Add, add)
	}
	return w.Aggregate(n.name, zero, n.Add)
}

func tableAggregate(n node, g grouped) table {
	switch n.method() {
	case byCount:
		return g.Count(n.name, n.ttl()...)
	case byReduce:
		return g.Reduce(n.name, n.Add, n.ttl()...)
	case bySummarize:
		return g.Summarize(n.name, builtInSum, n.ttl()...)
	}
	if n.declaresMerge() {
		return g.AggregateCombined(n.name, zero, n.Add, add, n.ttl()...)
	}
	return g.Aggregate(n.name, zero, n.Add, n.ttl()...)
}

func cogroupedWindows(n node, first, second grouped) (t windowed, late func() records) {
	c, isMerged := first.Cogroup(n.Add).With(second, n.Add), n.is(1, 2) && !n.Folds()
	var lateOf func(grouped) records
	switch n.Window() {
	case batch.Session:
		w := c.Sessions(sessionOf(n))
		t, lateOf = w.Aggregate(n.name, zero, add), w.Late[int64]
	case batch.Sliding:
		w := c.Sliding(slideOf(n))
		if lateOf = w.Late[int64]; isMerged {
			t = w.AggregateMerged(n.name, zero, add)
		} else {
			t = w.Aggregate(n.name, zero)
		}
	case batch.Cumulative:
		w := c.Cumulative(growingOf(n))
		if lateOf = w.Late[int64]; isMerged {
			t = w.AggregateMerged(n.name, zero, add)
		} else {
			t = w.Aggregate(n.name, zero)
		}
	default:
		w := c.Windowed(fixedOf(n))
		if lateOf = w.Late[int64]; isMerged {
			t = w.AggregateMerged(n.name, zero, add)
		} else {
			t = w.Aggregate(n.name, zero)
		}
	}
	return t, func() records { return lateOf(first).Merge(lateOf(second)) }
}

// windowOutput builds a window aggregate, and returns the stream that the node selects.
func (b *builder) windowOutput(n node) records {
	t, late := b.windows(n)
	switch n.Op {
	case batch.Late:
		discard(t.Final())
		return late()
	case batch.WindowUpdates:
		return t.Updates().SelectKeyRecord(func(r record) string {
			return batch.WindowKey(r.Key, r.Window.StartMs(), r.Window.EndMs())
		}).Repartition(n.name+"-updates", b.resized...)
	}
	return t.Final().MapRecord(func(r record) int64 { return b.InWindow(r.Value, r.Window.StartMs(), r.Window.EndMs()) })
}
