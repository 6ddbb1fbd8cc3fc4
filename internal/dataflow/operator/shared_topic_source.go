package operator

import (
	"math"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A Declaration is one of several ways in which a topology reads a topic.
type Declaration struct {
	Source    flow.Source
	Node      int
	Children  []int // the nodes that receive its records
	Bound     int64 // of its watermark strategy, ms
	ValueTime bool  // event time is extracted from the value

	latest int64 // the greatest event time that it has accepted
}

// onRoute reports whether a redriven record is meant for this declaration.
func (d *Declaration) onRoute(r *flow.Route) bool {
	for _, child := range d.Children {
		if r.Path[child] {
			return true
		}
	}
	return r.Open[d.Node]
}

// multiSource passes each record of a topic to all of its declarations.
type multiSource []Declaration

// MultiSource combines the declarations of a topic. The partition's watermark must use the bound of the first.
func MultiSource(all []Declaration) flow.Source {
	for i := range all {
		all[i].latest = math.MinInt64
	}
	return multiSource(all)
}

// TimeOf implements flow.Source. It returns the earliest time, so that no declaration holds back the records of another.
// A declaration that rejects the record has no say.
func (m multiSource) TimeOf(rec *kgo.Record) int64 {
	ms := int64(math.MaxInt64)
	for i := range m {
		if at := m[i].Source.TimeOf(rec); at != math.MinInt64 {
			ms = min(ms, at)
		}
	}
	if ms == math.MaxInt64 {
		return math.MinInt64
	}
	return ms
}

// Read implements flow.Source. A partition has one watermark, so the time returned is the one that yields the lowest
// watermark of all declarations: none makes the records of another late.
func (m multiSource) Read(c *flow.Context, rec *kgo.Record) (int64, bool) {
	c.Source = rec
	route := c.Route()
	lowest, moves := int64(math.MaxInt64), false
	for i := range m {
		d := &m[i]
		ms, accepted := rec.Timestamp.UnixMilli(), false
		if route == nil || d.onRoute(route) {
			ms, accepted = d.Source.Read(c, rec)
		}
		switch {
		case c.Err != nil: // only a record that has had no effect may be put back and read again
			return math.MinInt64, accepted || i > 0
		case accepted && ms != math.MinInt64:
			d.latest, moves = max(d.latest, ms), true
		case d.ValueTime:
			ms = d.latest
		}
		lowest = min(lowest, flow.Behind(ms, d.Bound))
	}
	if !moves || lowest == math.MinInt64 {
		return 0, false
	}
	return min(lowest, math.MaxInt64-1-m[0].Bound) + m[0].Bound, true
}
