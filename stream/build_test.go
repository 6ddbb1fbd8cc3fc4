package stream_test

import (
	"fmt"
	"iter"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

var (
	orders = stream.NewTopic("orders", serde.String, serde.Int64)
	totals = stream.NewTopic("totals", serde.String, serde.Int64)
)

type hidden struct{ secret int }

func everything(int64) bool { return true }

func plus(a, b int64) int64 { return a + b }

func plusAny(a int64, b *int64) int64 { return a + *b }

// invalidTopologies lists topologies that Build must reject. A trailing comment with the name of the case marks the
// line that the error must point to.
var invalidTopologies = []struct {
	name  string
	build func(top *stream.Topology)
	want  string
}{
	{"dangling", func(top *stream.Topology) {
		top.Stream(orders).Filter(everything) // dangling
	}, "filter filter-1: the operator's output is unused: write it to a topic with To"},
	{"dangling count", func(top *stream.Topology) {
		top.Stream(orders).GroupByKey().Count("counts") // dangling count
	}, "count counts: the table is never used: add Updates and To"},
	{"dangling windows", func(top *stream.Topology) {
		top.Stream(orders).GroupByKey().Windowed(window.Tumbling(time.Second)).Count("counts") // dangling windows
	}, "count counts: the windowed results are never used: add Final or Updates, followed by To"},
	{"dangling key", func(top *stream.Topology) {
		top.Stream(orders).GroupByKey() // dangling key
	}, "source orders: the grouped stream is never aggregated: add Count, Reduce or Aggregate"},
	{"dangling group", func(top *stream.Topology) {
		top.Stream(orders).GroupBy("by", stream.Identity).Sessions(window.Gap(time.Second)) // dangling group
	}, "repartition-source by: the grouped stream is never aggregated: add Count, Reduce or Aggregate"},
	{"pattern matches sink", func(top *stream.Topology) {
		top.StreamPattern(stream.NewTopicPattern("tot.*", serde.String, serde.Int64)).To(totals) // pattern matches sink
	}, "pattern tot.*: the pattern matches topic totals, which the sink at build_test.go:"},
	{"pattern of dead letters", func(top *stream.Topology) {
		top.StreamPattern(stream.NewTopicPattern("dead|alive", serde.String, serde.Int64), // pattern of dead letters
			stream.OnError(stream.DeadLetter("dead"))).To(totals)
	}, "pattern dead|alive: the pattern matches topic dead, which the pattern at build_test.go:"},
	{"pattern of a source", func(top *stream.Topology) {
		top.Stream(orders).To(totals)
		top.StreamPattern(stream.NewTopicPattern("o.*", serde.String, serde.Int64)).To(totals) // pattern of a source
	}, "pattern o.*: the pattern matches topic orders, which the source at build_test.go:"},
	{"no pattern", func(top *stream.Topology) {
		top.StreamPattern(stream.NewTopicPattern("a)|(b", serde.String, serde.Int64)).To(totals) // no pattern
	}, `the topic pattern "a)|(b" is not a valid regular expression`},
	{"empty pattern", func(top *stream.Topology) {
		top.StreamPattern(stream.NewTopicPattern("", serde.String, serde.Int64)).To(totals) // empty pattern
	}, "the topic pattern is empty"},
	{"pattern without serdes", func(top *stream.Topology) {
		top.StreamPattern(stream.TopicPattern[string, int64]{}).To(totals) // pattern without serdes
	}, "the topic pattern is missing its key or value serde: create it with NewTopicPattern"},
	{"twice", func(top *stream.Topology) {
		top.Stream(orders).GroupByKey().Count("n").Updates().To(totals)
		top.Stream(orders).ToTable("n") // twice
	}, `to-table n: the name "n" is already used by the count at build_test.go:`},
	{"repartition twice", func(top *stream.Topology) {
		top.Stream(orders).GroupBy("n", stream.Identity).Count("n").Updates().Map(half).SelectKey(text).To(totals) // repartition twice
	}, `count n: the name "n" is already used by the repartition at build_test.go:`},
	{"bad name", func(top *stream.Topology) {
		top.Stream(orders).GroupByKey().Count("über").Updates().To(totals) // bad name
	}, `count über: the name "über" contains 'ü'`},
	{"no name", func(top *stream.Topology) {
		top.Stream(orders).GroupByKey().Count("").Updates().To(totals) // no name
	}, "count count-1: a name is required"},
	{"long name", func(top *stream.Topology) {
		top.Stream(orders).Repartition(strings.Repeat("x", 101)).To(totals) // long name
	}, "repartition xxx"},
	{"no name of a topic", func(top *stream.Topology) {
		top.Stream(orders).GroupBy("", stream.Identity).Count("c").Updates().SelectKey(text).To(totals) // no name of a topic
	}, "repartition repartition-"},
	{"group that expires", func(top *stream.Topology) {
		top.Table(orders).GroupBy("by", text).Count("c", state.TTL(time.Hour)).Updates().To(totals) // group that expires
	}, "count-table c: a table aggregation does not support a TTL, because an aggregate could expire while its input rows still exist"},
	{"nil function", func(top *stream.Topology) {
		top.Stream(orders).Map[int64](nil).To(totals) // nil function
	}, "map map-1: a function argument is nil"},
	{"nil key", func(top *stream.Topology) {
		top.Stream(orders).GroupBy[string]("by", nil).Count("c").Updates().To(totals) // nil key
	}, "select-key select-key-1: a function argument is nil"},
	{"nil key of records", func(top *stream.Topology) {
		top.Table(orders).GroupByRecord[string]("by", nil).Count("c").Updates().To(totals) // nil key of records
	}, "regroup regroup-2: a function argument is nil"},
	{"nil filter of rows", func(top *stream.Topology) {
		top.Table(orders).FilterRecord(nil).Updates().To(totals) // nil filter of rows
	}, "filter-table filter-table-2: a function argument is nil"},
	{"nil joiner", func(top *stream.Topology) {
		s := top.Stream(orders)
		s.OuterJoin[int64, int64]("pairs", s, join.Within(time.Second), nil).To(totals) // nil joiner
	}, "outer-join pairs: a function argument is nil"},
	{"nil as-of joiner", func(top *stream.Topology) {
		s := top.Stream(orders)
		s.JoinAsOf[int64, int64]("asof", s.ToVersionedTable("rows", time.Hour), 0, nil).To(totals) // nil as-of joiner
	}, "join-as-of asof: a function argument is nil"},
	{"nil reducer", func(top *stream.Topology) {
		top.Stream(orders).GroupByKey().Reduce("r", nil).Updates().To(totals) // nil reducer
	}, "reduce r: a function argument is nil"},
	{"unused global table", func(top *stream.Topology) {
		top.GlobalTable(orders) // unused global table
	}, "global-table orders: the global table is never used; do one of these:\n" +
		"  - join it with JoinGlobal\n  - read it in a processor with Operator.Global\n  - mark it as Queried\n  - remove it"},
	{"global table and table", func(top *stream.Topology) {
		top.Table(orders)
		top.Stream(totals).JoinGlobal(top.GlobalTable(orders), text, plus).To(totals) // global table and table
	}, `global-table orders: the name "orders" is already used by the table at build_test.go:`},
	{"global table of other types", func(top *stream.Topology) {
		s := top.Stream(totals)
		s.JoinGlobal(top.GlobalTable(orders), text, plus).To(totals)
		other := top.GlobalTable(stream.NewTopic("orders", serde.Int64, serde.Int64)) // global table of other types
		s.JoinGlobal(other, half, plus).To(totals)
	}, "topic orders is already declared as a global table with different types at build_test.go:"},
	{"global table with options twice", func(top *stream.Topology) {
		top.Stream(totals).JoinGlobal(top.GlobalTable(orders), text, plus).To(totals)
		top.GlobalTable(orders, stream.OnError(stream.Skip())) // global table with options twice
	}, "global table orders is declared with different options at build_test.go:"},
	{"global table without serde", func(top *stream.Topology) {
		rows := top.GlobalTable(stream.Topic[string, int64]{Name: "rows"}) // global table without serde
		top.Stream(totals).JoinGlobal(rows, text, plus).To(totals)
	}, "global-table rows: topic rows has no serde for its keys or for its values"},
	{"global table with watermarks", func(top *stream.Topology) {
		rows := top.GlobalTable(orders, stream.Watermarks(watermark.Bounded(time.Second))) // global table with watermarks
		top.Stream(totals).JoinGlobal(rows, text, plus).To(totals)
	}, "global-table orders: a global table does not support the Watermarks and From options"},
	{"global table with dead letters", func(top *stream.Topology) {
		rows := top.GlobalTable(orders, stream.OnError(stream.DeadLetter("dead"))) // global table with dead letters
		top.Stream(totals).JoinGlobal(rows, text, plus).To(totals)
	}, "global-table orders: a global table does not support DeadLetter, because every instance reads every record"},
	{"nil key of a global table", func(top *stream.Topology) {
		var key func(int64) string
		top.Stream(totals).JoinGlobal(top.GlobalTable(orders), key, plus).To(totals) // nil key of a global table
	}, "join-global join-global-2: a function argument is nil"},
	{"global table of another topology", func(top *stream.Topology) {
		top.Stream(totals).JoinGlobal(stream.New("other").GlobalTable(orders), text, plus).To(totals) // global table of another topology
	}, "join-global join-global-1: "},
	{"no repartition", func(top *stream.Topology) {
		top.Stream(orders).SelectKey(text).GroupByKey().Count("counts").Updates().To(totals) // no repartition
	}, "count counts: the key was changed by SelectKey, so equal keys may be on different partitions: add Repartition or GroupBy"},
	{"no repartition after merge", func(top *stream.Topology) {
		s := top.Stream(orders)
		s.Merge(s.SelectKey(text)).ToTable("table") // no repartition after merge
	}, "to-table table: the key was changed by SelectKey"},
	{"window lost", func(top *stream.Topology) {
		counts := top.Stream(orders).GroupByKey().Windowed(window.Tumbling(time.Second)).Count("counts")
		counts.Final().To(totals) // window lost
	}, "sink totals: windowed results would be written without their windows: put the window in the key"},
	{"window lost in updates", func(top *stream.Topology) {
		counts := top.Stream(orders).GroupByKey().Sessions(window.Gap(time.Second)).Count("counts")
		counts.Updates().Filter(everything).To(totals) // window lost in updates
	}, "sink totals: windowed results would be written without their windows"},
	{"window lost in a repartition topic", func(top *stream.Topology) {
		counts := top.Stream(orders).GroupByKey().Windowed(window.Tumbling(time.Second)).Count("counts")
		counts.Final().GroupBy("again", stream.Identity).Count("n").Updates().SelectKey(text).To(totals) // window lost in a repartition topic
	}, "repartition again: windowed results would be written without their windows"},
	{"unnamed join", func(top *stream.Topology) {
		s := top.Stream(orders)
		s.Join("", s, join.Within(time.Second), plus).To(totals) // unnamed join
	}, "join join-1: a name is required"},
	{"empty join window", func(top *stream.Topology) {
		s := top.Stream(orders)
		s.LeftJoin("pairs", s, join.Between(-time.Second, 0), plusAny).To(totals) // empty join window
	}, "left-join pairs: join: the window from -1s before to 0s after is empty"},
	{"join without repartition", func(top *stream.Topology) {
		s := top.Stream(orders)
		s.Join("pairs", s.SelectKey(text), join.Within(time.Second), plus).To(totals) // join without repartition
	}, "join pairs: the key was changed by SelectKey"},
	{"join of windows", func(top *stream.Topology) {
		s := top.Stream(orders)
		counts := s.GroupByKey().Windowed(window.Tumbling(time.Second)).Count("counts").Final()
		s.Join("pairs", counts, join.Within(time.Second), plus).To(totals) // join of windows
	}, "join pairs: windowed results would lose their window in the join"},
	{"join with another topology", func(top *stream.Topology) {
		top.Stream(orders).Join("pairs", stream.New("other").Stream(orders), join.Within(0), plus).To(totals) // join with another topology
	}, "join pairs: the streams belong to different topologies"},
	{"join of a lossy value", func(top *stream.Topology) {
		s := top.Stream(orders)
		hide := s.Map(func(n int64) hidden { return hidden{int(n)} })
		s.Join("pairs", hide, join.Within(0), func(n int64, h hidden) int64 { return n + int64(h.secret) }).To(totals) // join of a lossy value
	}, "join pairs: serde: "},
	{"grace beyond history", func(top *stream.Topology) {
		s := top.Stream(orders)
		s.JoinAsOf("asof", s.ToVersionedTable("table", time.Second), 2*time.Second, plus).To(totals) // grace beyond history
	}, "join-as-of asof: invalid grace period 2s: must be a whole number of milliseconds between zero and the table's history " +
		"retention of 1s"},
	{"no history", func(top *stream.Topology) {
		top.Stream(orders).ToVersionedTable("table", 0) // no history
	}, "to-versioned-table table: invalid history retention 0s"},
	{"lossy value", func(top *stream.Topology) {
		s := top.Stream(orders).GroupByKey().
			Aggregate("lossy", func() hidden { return hidden{} }, func(h hidden, _ int64) hidden { return h }) // lossy value
		s.Updates().Map(func(h hidden) int64 { return int64(h.secret) }).To(totals)
	}, "aggregate lossy: serde: no default for stream_test.hidden, because encoding would lose data"},
	{"lossy key", func(top *stream.Topology) {
		s := top.Stream(orders).GroupBy("by-func", func(int64) *func() { return nil }) // lossy key
		s.Count("n").Updates().SelectKey(text).To(totals)
	}, "repartition by-func: serde: no default for"},
	{"late without aggregation", func(top *stream.Topology) {
		top.Stream(orders).GroupByKey().Windowed(window.Tumbling(time.Second)).Late().To(totals) // late without aggregation
	}, "late late-1: cannot read late records from windows that have no aggregation"},
	{"other topology", func(top *stream.Topology) {
		elsewhere := stream.New("elsewhere")
		s := elsewhere.Stream(orders)
		for range 10 {
			s = s.Filter(everything)
		}
		top.Stream(orders).Merge(s).To(totals) // other topology
	}, "merge merge-1: the streams belong to different topologies"},
	{"cogroup with another topology", func(top *stream.Topology) {
		elsewhere := stream.New("elsewhere").Stream(orders).GroupByKey()
		both := top.Stream(orders).GroupByKey().Cogroup(plus).With(elsewhere, plus)
		both.Aggregate("both", zero).Updates().To(totals) // cogroup with another topology
	}, "cogroup cogroup-1: the streams belong to different topologies"},
	{"cogroup with itself", func(top *stream.Topology) {
		g := top.Stream(orders).GroupByKey()
		g.Cogroup(plus).With(g, plus).Aggregate("both", zero).Updates().To(totals) // cogroup with itself
	}, "cogroup cogroup-1: the same stream is cogrouped twice"},
	{"nil adder", func(top *stream.Topology) {
		top.Stream(orders).GroupByKey().Cogroup[int64](nil).Aggregate("both", zero).Updates().To(totals) // nil adder
	}, "cogroup cogroup-1: a function argument is nil"},
	{"cogroup without repartition", func(top *stream.Topology) {
		moved := top.Stream(orders).Map(half).SelectKey(text).GroupByKey()
		both := top.Stream(orders).GroupByKey().Cogroup(plus).With(moved, plus)
		both.Aggregate("both", zero).Updates().To(totals) // cogroup without repartition
	}, "aggregate both: the key was changed by SelectKey"},
	{"late for another cogroup", func(top *stream.Topology) {
		w := top.Stream(orders).GroupByKey().Cogroup(plus).Windowed(window.Tumbling(time.Second))
		w.Aggregate("sums", zero).Final().SelectKeyRecord(windowText).To(totals)
		w.Late(top.Stream(orders).Filter(everything).GroupByKey()).To(totals) // late for another cogroup
	}, "late-of late-of-8: cannot read late records of a stream that is not an input of this cogroup"},
	{"cogroup without aggregate", func(top *stream.Topology) {
		top.Stream(orders).GroupByKey().Cogroup(plus).Windowed(window.Tumbling(time.Second)) // cogroup without aggregate
	}, "cogroup cogroup-1: the cogroup is never aggregated: add Aggregate"},
	{"cogroup without merge", func(top *stream.Topology) {
		w := top.Stream(orders).GroupByKey().Cogroup(plus).Sliding(window.Sliding(time.Second))
		w.AggregateMerged("sums", zero, nil).Final().SelectKeyRecord(windowText).To(totals) // cogroup without merge
	}, "aggregate sums: a function argument is nil"},
	{"forever without merge", func(top *stream.Topology) {
		top.Stream(orders).GroupByKey().Forever().AggregateMerged("s", zero, plus, nil).To(totals) // forever without merge
	}, "process s: a function argument is nil"},
	{"forever with nil function", func(top *stream.Topology) {
		top.Stream(orders).GroupByKey().Forever().Summarize("s", aggregate.Sum[int64, int64](nil)).To(totals) // forever with nil function
	}, "process s: a function argument is nil"},
	{"cogroup forever without aggregate", func(top *stream.Topology) {
		top.Stream(orders).GroupByKey().Cogroup(plus).Forever(stream.EveryRecords(2)) // cogroup forever without aggregate
	}, "cogroup cogroup-1: the cogroup is never aggregated: add Aggregate"},
	{"empty batches", func(top *stream.Topology) {
		top.Stream(orders).Into("db", streamtest.NewDatabase[string, int64](), stream.Batches(0, time.Second)) // empty batches
	}, "invalid size 0 in the database sink's Batches option: pass the most records"},
	{"negative batch wait", func(top *stream.Topology) {
		top.Stream(orders).Into("db", streamtest.NewDatabase[string, int64](), stream.Batches(1, -time.Second)) // negative batch wait
	}, "invalid wait -1s in the database sink's Batches option"},
	{"batch wait without a unit", func(top *stream.Topology) {
		top.Stream(orders).Into("db", streamtest.NewDatabase[string, int64](), stream.Batches(1, 30)) // batch wait without a unit
	}, "invalid wait 30ns in the database sink's Batches option: pass at least a millisecond, such as 30*time.Second"},
	{"two aggregates in one field", func(top *stream.Topology) {
		count := aggregate.Into(func(n *int64) *int64 { return n }, aggregate.Count[int64]())
		top.Stream(orders).GroupByKey().Summarize("s", aggregate.All(count, count)).Updates().To(totals) // two aggregates in one field
	}, "aggregate s: two aggregates write to the same field"},
	{"aggregate with nil function", func(top *stream.Topology) {
		w := top.Stream(orders).GroupByKey().Windowed(window.Tumbling(time.Second))
		w.Summarize("s", aggregate.Sum[int64, int64](nil)).Final().SelectKeyRecord(windowText).To(totals) // aggregate with nil function
	}, "aggregate s: a function argument is nil"},
	{"empty aggregate", func(top *stream.Topology) {
		w := top.Stream(orders).GroupByKey().Sessions(window.Gap(time.Second))
		w.Summarize("s", aggregate.Aggregate[int64, int64]{}).Final().SelectKeyRecord(windowText).To(totals) // empty aggregate
	}, "aggregate s: the aggregate is uninitialized"},
	{"aggregate without inverse", func(top *stream.Topology) {
		t := top.Table(orders).GroupBy("by", text).Summarize("s", aggregate.Max(half)) // aggregate without inverse
		t.Updates().Map(aggregate.Pick[int64].Get).To(totals)
	}, "aggregate-table s: this aggregate function cannot be used on a table, because it cannot subtract"},
	{"aggregate of lossy values", func(top *stream.Topology) {
		first := aggregate.First(func(int64) hidden { return hidden{} })
		t := top.Stream(orders).GroupByKey().Summarize("s", first) // aggregate of lossy values
		t.Updates().Map(func(aggregate.Pick[hidden]) int64 { return 0 }).To(totals)
	}, "aggregate s: serde: no default for"},
	{"two types", func(top *stream.Topology) {
		top.Stream(orders).To(totals)
		top.Stream(stream.NewTopic("orders", serde.String, serde.String)).SelectKey(stream.Identity).Map(length).To(totals) // two types
	}, "topic orders is already declared with different types at build_test.go:"},
	{"options twice", func(top *stream.Topology) {
		top.Stream(orders).To(totals)
		top.Stream(orders, stream.From(time.Unix(1, 0))).To(totals) // options twice
	}, "topic orders is already declared with a different start time (From) at build_test.go:"},
	{"two serdes", func(top *stream.Topology) {
		top.Stream(orders).To(totals)
		top.Use(serde.Int64)
		top.Use(serde.Int64) // two serdes
	}, "a serde for int64 is already registered with Use"},
	{"no topic", func(top *stream.Topology) {
		top.Stream(orders).To(stream.NewTopic("", serde.String, serde.Int64)) // no topic
	}, "sink sink-1: the topic has no name"},
	{"no serde", func(top *stream.Topology) {
		top.Stream(stream.Topic[string, int64]{Name: "raw", Key: serde.String}).To(totals) // no serde
	}, "source raw: topic raw has no serde for its keys or for its values: create it with NewTopic"},
	{"bad window", func(top *stream.Topology) {
		w := top.Stream(orders).GroupByKey().Windowed(window.Hopping(time.Second, time.Minute))
		w.Count("counts").Final().SelectKeyRecord(windowText).To(totals) // bad window
	}, "count counts: window: advance 1m0s is greater than size 1s"},
	{"bad session", func(top *stream.Topology) {
		w := top.Stream(orders).GroupByKey().Sessions(window.Gap(0))
		w.Count("counts").Final().SelectKeyRecord(windowText).To(totals) // bad session
	}, "count counts: window: session gap 0s must be at least one millisecond"},
	{"bad watermark", func(top *stream.Topology) {
		top.Stream(orders, stream.Watermarks(watermark.Bounded(-time.Second))).To(totals) // bad watermark
	}, "source orders: watermark: bound -1s is negative"},
	{"bad partitions", func(top *stream.Topology) {
		top.Stream(orders).Repartition("again", stream.Partitions(-1)).To(totals) // bad partitions
	}, "repartition again: invalid partition count -1"},
	{"dangling table of windows", func(top *stream.Topology) {
		stream.ByWindow(perSecond(top, "counts", 0)) // dangling table of windows
	}, "by-window by-window-2: the table is never used: add Updates and To"},
	{"ByWindow of sliding windows", func(top *stream.Topology) {
		counts := top.Stream(orders).GroupByKey().Sliding(window.Sliding(time.Second)).Count("counts") // ByWindow of sliding windows
		stream.ByWindow(counts).Updates().To(perWindow)
	}, "count counts: ByWindow and Queried do not support sliding or cumulative windows, which are not stored as rows"},
	{"zero KeepRows", func(top *stream.Topology) {
		stream.ByWindow(perSecond(top, "counts", 0), stream.KeepRows("rows", 0)).Updates().To(perWindow) // zero KeepRows
	}, "keep-rows rows: invalid KeepRows retention 0s: must be a positive whole number of milliseconds"},
	{"rows kept twice", func(top *stream.Topology) {
		stream.ByWindow(perSecond(top, "c", 0), stream.KeepRows("a", 1e9), stream.KeepRows("b", 1e9)).Updates().To(perWindow) // rows kept twice
	}, "by-window by-window-4: KeepRows may be passed only once"},
	{"join with unequal retention", func(top *stream.Topology) {
		longer := stream.ByWindow(perSecond(top, "longer", time.Minute))
		longer.LeftJoin(stream.ByWindow(perSecond(top, "counts", 0)), plusAny).Updates().To(perWindow) // join with unequal retention
	}, "left-join-tables left-join-tables-5: cannot join windowed tables with different retention"},
	{"join of windowed and plain table", func(top *stream.Topology) {
		rows := top.Table(fromStreams)
		rows.LeftJoin(stream.ByWindow(perSecond(top, "counts", 0)), plusAny).Updates().To(perWindow) // join of windowed and plain table
	}, "left-join-tables left-join-tables-5: cannot join windowed tables with different retention"},
	{"windowed partitioner mismatch", func(top *stream.Topology) {
		rows := top.Table(fromStreams.PlacedBy(stream.Murmur2))
		rows.Join(stream.ByWindow(perSecond(top, "counts", 0)), plus).Updates().To(perWindow) // windowed partitioner mismatch
	}, "join-tables join-tables-5: inputs are not co-partitioned: by-window-4 (build_test.go:"},
	{"cogroup with a windowed partitioner mismatch", func(top *stream.Topology) {
		whole := top.Stream(fromStreams.PlacedBy(stream.Murmur2)).GroupByKey()
		both := stream.ByWindow(perSecond(top, "counts", 0)).Updates().GroupByKey().Cogroup(plus).With(whole, plus)
		both.Aggregate("sums", func() int64 { return 0 }).Updates().To(perWindow) // cogroup with a windowed partitioner mismatch
	}, "cogroup cogroup-6: inputs are not co-partitioned"},
	{"windowed sink without InnerKey", func(top *stream.Topology) {
		to := perWindow.PlacedBy(stream.Murmur2)
		stream.ByWindow(perSecond(top, "counts", 0)).Updates().To(to) // windowed sink without InnerKey
	}, "sink per-window: partitioning mismatch would break joins on this topic"},
	{"InnerKey sink of plain keys", func(top *stream.Topology) {
		top.Stream(orders).To(totals.PlacedBy(stream.InnerKey)) // InnerKey sink of plain keys
	}, "sink totals: key serde string cannot be used with stream.InnerKey"},
	{"InnerKey repartition of plain keys", func(top *stream.Topology) {
		top.Stream(orders).Repartition("again", stream.PlacedBy(stream.InnerKey)).To(totals) // InnerKey repartition of plain keys
	}, "repartition again: key serde string cannot be used with stream.InnerKey"},
	{"foreign key of windows", func(top *stream.Topology) {
		counts := stream.ByWindow(perSecond(top, "counts", 0))
		counts.JoinForeign("joined", top.Table(totals), text, plus).Updates().To(perWindow) // foreign key of windows
	}, "join-foreign joined-sent: a foreign-key join cannot use a windowed table"},
	{"group that expires before its windows close", func(top *stream.Topology) {
		t := stream.ByWindow(perSecond(top, "counts", time.Second)).GroupBy("by", text)
		t.Count("c", state.TTL(1999*time.Millisecond)).Updates().To(totals) // group that expires before its windows close
	}, "count-table c: the aggregation's state TTL is too short: the input windows stay open for 2s"},
	{"windows joined with themselves", func(top *stream.Topology) {
		counts := perSecond(top, "counts", 0)
		stream.ByWindow(counts).Join(stream.ByWindow(counts), plus).Updates().To(perWindow) // windows joined with themselves
	}, "join-tables join-tables-4: both sides of the join derive from the same table"},
	{"cycle", func(top *stream.Topology) {
		s := top.Stream(orders)
		s.Merge(s.Repartition("round")).To(totals) // cycle
	}, "repartition round: a repartitioned stream is combined with its own input"},
}

// Topics with windowed keys.
var (
	perWindow   = stream.NewTopic("per-window", serde.Windowed(serde.String), serde.Int64).PlacedBy(stream.InnerKey)
	fromStreams = stream.NewTopic("from-streams", serde.TimeWindowed(serde.String, time.Second), serde.Int64).PlacedBy(stream.InnerKey)
)

// perSecond counts orders in windows of a second.
func perSecond(top *stream.Topology, name string, grace time.Duration) stream.WindowedTable[string, int64] {
	return top.Stream(orders, noDisorder).GroupByKey().Windowed(window.Tumbling(time.Second).Grace(grace)).Count(name)
}

func half(n int64) int64 { return n / 2 }

func text(n int64) string { return fmt.Sprint(n) }

func zero() int64 { return 0 }

func length(s string) int64 { return int64(len(s)) }

func windowText(r stream.Record[string, int64]) string { return r.Key + r.Window.String() }

// build builds top with a valid configuration, so that any error comes from the topology.
func build(t *testing.T, top *stream.Topology) error {
	_, err := top.Build(stream.Config{Brokers: []string{"localhost:9092"}, StateDir: t.TempDir()})
	return err
}

// markerPosition returns the file:line of the line that ends with the given comment.
func markerPosition(t *testing.T, comment string) string {
	source, err := os.ReadFile("build_test.go")
	require.NoError(t, err)
	lines := strings.Split(string(source), "\n")
	i := slices.IndexFunc(lines, func(l string) bool { return strings.HasSuffix(l, " // "+comment) })
	require.GreaterOrEqual(t, i, 0, comment)
	return fmt.Sprintf("build_test.go:%d: ", i+1)
}

func TestBuildRejectsInvalidTopologies(t *testing.T) {
	for _, m := range invalidTopologies {
		t.Run(m.name, func(t *testing.T) {
			top := stream.New("app")
			m.build(top)
			err := build(t, top)
			require.ErrorContains(t, err, m.want)
			found := slices.ContainsFunc(strings.Split(err.Error(), "\n"), func(l string) bool {
				return strings.HasPrefix(l, markerPosition(t, m.name)) && strings.Contains(l, m.want[:min(len(m.want), 20)])
			})
			require.True(t, found, "%q does not report the position %s", err, markerPosition(t, m.name))
		})
	}
}

func TestBuildReportsAllErrors(t *testing.T) {
	top := stream.New("not a name")
	for _, m := range invalidTopologies {
		switch m.name {
		case "dangling", "window lost", "late without aggregation", "cycle", "twice":
			m.build(top)
		}
	}
	err := build(t, top)
	for _, want := range []string{
		`invalid topology name: the name "not a name" contains ' '`, "the operator's output is unused", "without their windows",
		"have no aggregation", "combined with its own input", "; rename one of them",
	} {
		require.ErrorContains(t, err, want)
	}
	require.ErrorContains(t, build(t, stream.New("empty")), "the topology is empty: add a source")
	require.ErrorContains(t, build(t, stream.New("")), "a name is required")
}

// These topologies resemble invalid ones but must build, repeatedly.
func TestBuildAccepts(t *testing.T) {
	for name, describe := range map[string]func(top *stream.Topology){
		"a table by itself":          func(top *stream.Topology) { top.Stream(orders).ToTable("table") },
		"half of a split":            func(top *stream.Topology) { even, _ := top.Stream(orders).Split(everything); even.To(totals) },
		"a topic read and written":   func(top *stream.Topology) { top.Stream(orders).To(orders) },
		"names of sources and sinks": func(top *stream.Topology) { top.Stream(orders).GroupByKey().Count("orders").Updates().To(totals) },
		"window used by a function": func(top *stream.Topology) {
			w := top.Stream(orders, noDisorder).GroupByKey().Windowed(window.Tumbling(time.Second)).Count("counts")
			w.Final().SelectKeyRecord(windowText).To(totals)
			w.Updates().MapRecord(func(r stream.Record[string, int64]) int64 { return r.Window.StartMs() }).To(totals)
			w.Final().FlatMapRecord(func(stream.Record[string, int64]) iter.Seq[int64] { return slices.Values([]int64{1}) }).To(totals)
			w.Final().Route(func(stream.Record[string, int64]) stream.Topic[string, int64] { return totals })
		},
		"late after its aggregation, or before": func(top *stream.Topology) {
			w := top.Stream(orders, noDisorder).GroupByKey().Windowed(window.Tumbling(time.Second))
			w.Late().To(totals)
			w.Count("counts").Final().SelectKeyRecord(windowText).To(totals)
			w.Late().To(totals)
		},
		"windows that Kafka Streams counted": func(top *stream.Topology) {
			counts := stream.ByWindow(perSecond(top, "counts", 0))
			top.Table(fromStreams).Join(counts, plus).Updates().To(perWindow)
			again := counts.GroupByRecord("again", func(r stream.Record[window.Key[string], int64]) window.Key[string] { return r.Key })
			more := fromStreams
			more.Name = "more"
			again.Count("c", state.TTL(time.Second)).Join(top.Table(more), plus).Updates().To(perWindow)
		},
		"repartitioned after SelectKey": func(top *stream.Topology) {
			top.Stream(orders).SelectKey(text).Repartition("again").GroupByKey().Count("counts").Updates().To(totals)
		},
	} {
		t.Run(name, func(t *testing.T) {
			top := stream.New("app")
			describe(top)
			require.NoError(t, build(t, top))
			require.NoError(t, build(t, top))
		})
	}
}
