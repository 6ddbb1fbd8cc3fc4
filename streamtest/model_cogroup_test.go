package streamtest_test

import (
	"strconv"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// grouped is like merge, but cogroups the topics. The first has int64 values and the others strings.
func (c modelCase) grouped(top *stream.Topology, strategy watermark.Strategy) (table stream.WindowedTable[string, string]) {
	ids := top.Stream(in, stream.Watermarks(strategy)).GroupByKey()
	all := ids.Cogroup(addID)
	var texts []stream.Grouped[string, string]
	for p := 1; p < c.setup.Partitions; p++ {
		s := top.Stream(c.topic(p), stream.Watermarks(strategy)).Map(func(id int64) string { return strconv.FormatInt(id, 10) })
		texts = append(texts, s.GroupByKey())
		all = all.With(texts[p-1], addText)
	}
	number := func(id string) (int64, error) { return strconv.ParseInt(id, 10, 64) }
	var lateOf func(stream.Grouped[string, string]) stream.Stream[string, string]
	switch {
	case c.setup.Gap > 0:
		w := all.Sessions(c.sessions())
		table, lateOf = w.Aggregate("ids", none, joined), w.Late[string]
		w.Late(ids).To(late)
	case c.setup.Slide > 0:
		w := all.Sliding(c.sliding())
		if c.sliced {
			table = w.AggregateMerged("ids", none, joined)
		} else {
			table = w.Aggregate("ids", none)
		}
		lateOf = w.Late[string]
		w.Late(ids).To(late)
	case c.setup.Step > 0:
		w := all.Cumulative(c.cumulative())
		if c.sliced {
			table = w.AggregateMerged("ids", none, joined)
		} else {
			table = w.Aggregate("ids", none)
		}
		lateOf = w.Late[string]
		w.Late(ids).To(late)
	default:
		w := all.Windowed(c.fixed())
		if c.sliced {
			table = w.AggregateMerged("ids", none, joined)
		} else {
			table = w.Aggregate("ids", none)
		}
		lateOf = w.Late[string]
		w.Late(ids).To(late)
	}
	for _, g := range texts {
		lateOf(g).TryMap(number).To(late)
	}
	return table
}
