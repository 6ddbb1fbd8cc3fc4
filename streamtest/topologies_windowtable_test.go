package streamtest_test

import (
	"maps"
	"time"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func init() { maps.Copy(topologies, byWindowTopologies) }

type (
	windowKey   = window.Key[string]
	windowTable = stream.Table[windowKey, int64]
)

// These topics partition windowed keys as Kafka Streams does.
var (
	windowRows  = windowed.PlacedBy(stream.InnerKey)
	windowWords = stream.NewTopic("window-words", serde.Windowed(serde.String), serde.String).PlacedBy(stream.InnerKey)
)

// byWindowTopologies sum the topics in and other by session or by 10 ms window, and use the results as tables.
var byWindowTopologies = map[string]func() *stream.Topology{
	"windowed-table-filter": ofWindows(func(l windowTable) { l.Filter(above10).Updates().To(windowRows) }),
	"windowed-table-join": byWindow(5, 5, func(l, r windowTable) {
		l.Join(r, pairOf).Updates().To(windowWords)
	}),
	"windowed-table-outer-join": byWindow(5, 5, func(l, r windowTable) {
		l.OuterJoin(r, pairText).Updates().To(windowWords)
	}),
	"windowed-table-join-other-grace": byWindow(5, 30, func(l, r windowTable) { l.Join(r, pairOf).Updates().To(windowWords) }),
	"windowed-table-join-kept": byWindow(5, 30, func(l, r windowTable) { l.Join(r, pairOf).Updates().To(windowWords) },
		stream.KeepRows("kept", millis(25))),
	"windowed-table-group": ofWindows(func(l windowTable) {
		l.GroupBy("by-digits", digits).Reduce("groups", sum, minus).Updates().To(out)
	}),
	"windowed-table-group-window": ofWindows(func(l windowTable) {
		perWindow := func(r stream.Record[windowKey, int64]) windowKey { return windowKey{Key: "all", Span: r.Key.Span} }
		l.GroupByRecord("by-window", perWindow).Reduce("groups", sum, minus, state.TTL(millis(20))).Updates().To(windowRows)
	}),
	"windowed-table-lookup": func() *stream.Topology {
		top := stream.New("app")
		rows := stream.ByWindow(tumblingSums(top.Stream(other), "sums", 5))
		w := window.Tumbling(millis(10))
		top.Stream(in).SelectKeyRecord(func(r number) windowKey {
			start := windowdef.Fixed(w).First(r.Time.UnixMilli())
			return windowKey{Key: r.Key, Span: window.Millis(start, windowdef.Fixed(w).EndOf(start))}
		}).Repartition("by-window", stream.PlacedBy(stream.InnerKey)).LeftJoinTable(rows, leftOf).To(windowWords)
		return top
	},
	"windowed-table-session-join": bySession(func(l, r windowTable) { l.Join(r, pairOf).Updates().To(windowWords) }),
	"windowed-table-session-group": func() *stream.Topology {
		top := stream.New("app")
		sums := top.Stream(in).GroupByKey().Sessions(window.Gap(millis(5)).Grace(millis(3))).Reduce("sums", sum)
		stream.ByWindow(sums).GroupBy("by-digits", digits).Reduce("groups", sum, minus).Updates().To(out)
		return top
	},
	"windowed-table-session-kept": bySession(func(l, r windowTable) { l.Join(r, pairOf).Updates().To(windowWords) },
		stream.KeepRows("kept", millis(25))),
	"windowed-table-of-topic": func() *stream.Topology {
		top := stream.New("app")
		sums := stream.ByWindow(tumblingSums(top.Stream(in), "sums", 5))
		sums.Join(top.Table(kafkaStreamsTopic), pairOf).Updates().To(windowWords)
		return top
	},
}

// kafkaStreamsTopic is a windowed topic in the Kafka Streams format.
var kafkaStreamsTopic = stream.NewTopic("elsewhere", serde.TimeWindowed(serde.String, 10*time.Millisecond), serde.Int64).
	PlacedBy(stream.InnerKey)

// tumblingSums sums s in 10 ms windows.
func tumblingSums(s numbers, name string, grace int64) windows {
	return s.GroupByKey().Windowed(window.Tumbling(millis(10)).Grace(millis(grace))).Reduce(name, sum)
}

// ofWindows returns a topology that applies build to one windowed table.
func ofWindows(build func(t windowTable)) func() *stream.Topology {
	return of(func(s numbers) { build(stream.ByWindow(tumblingSums(s, "sums", 5))) })
}

// byWindow returns a topology that applies build to two windowed tables. opts apply to the left one.
func byWindow(graceLeft, graceRight int64, build func(l, r windowTable), opts ...stream.RowsOption) func() *stream.Topology {
	return func() *stream.Topology {
		top := stream.New("app")
		build(stream.ByWindow(tumblingSums(top.Stream(in), "left", graceLeft), opts...),
			stream.ByWindow(tumblingSums(top.Stream(other), "right", graceRight)))
		return top
	}
}

// bySession is byWindow for sessions with a gap of 5 ms and a grace of 3.
func bySession(build func(l, r windowTable), opts ...stream.RowsOption) func() *stream.Topology {
	return func() *stream.Topology {
		top := stream.New("app")
		w := window.Gap(millis(5)).Grace(millis(3))
		build(stream.ByWindow(top.Stream(in).GroupByKey().Sessions(w).Reduce("left", sum), opts...),
			stream.ByWindow(top.Stream(other).GroupByKey().Sessions(w).Reduce("right", sum)))
		return top
	}
}
