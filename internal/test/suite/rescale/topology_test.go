package rescale

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

type account struct {
	Region string
	ID     int
}

// A payment is also the aggregate of payments, so that the operators are compiled once.
type payment struct {
	ID    int
	Cents int64
	Note  string
}

type (
	payments = stream.Stream[account, payment]
	windowed = window.Key[account]
)

func zero() payment               { return payment{} }
func add(a, b payment) payment    { return payment{ID: a.ID + b.ID, Cents: a.Cents + b.Cents} }
func remove(a, b payment) payment { return payment{ID: a.ID - b.ID, Cents: a.Cents - b.Cents} }
func pair(a, b payment) payment   { return payment{ID: a.ID, Cents: 1000*a.Cents + b.Cents} }

func leftPair(a payment, b *payment) payment { return pair(a, *cmp.Or(b, &payment{Cents: -1})) }

func ms(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// boundMs is how far records are out of order across all partitions, so that none is late under any partitioning.
const boundMs = 30

var output = stream.NewTopic("out", serde.String, serde.String)

// A keying decides how keys reach the stores.
type keying struct {
	name        string
	topic       func(stream.Topic[account, payment]) stream.Topic[account, payment]
	repartition bool
	options     []stream.TopicOption // of all repartition topics with account keys that must be co-partitioned with a source
	custom      bool
}

func byID(k account, partitions int) int { return (7*k.ID + len(k.Region)) / 2 % partitions }

var keyings = []keying{
	{name: "source"},
	{name: "crc32", topic: func(t stream.Topic[account, payment]) stream.Topic[account, payment] { return t.PlacedBy(stream.CRC32) }},
	{name: "custom", custom: true, topic: func(t stream.Topic[account, payment]) stream.Topic[account, payment] {
		return t.PartitionBy("by-id", byID)
	}},
	{name: "repartitioned", repartition: true},
	{name: "repartitioned-custom", repartition: true, custom: true, options: []stream.TopicOption{stream.PartitionBy("by-id", byID)}},
	{name: "fnv1a", topic: func(t stream.Topic[account, payment]) stream.Topic[account, payment] { return t.PlacedBy(stream.FNV1a) }},
}

// source returns an input topic. Its JSON keys hash differently from their store encoding.
func (k keying) source(name string) stream.Topic[account, payment] {
	t := stream.NewTopic(name, serde.JSON[account](), serde.JSON[payment]())
	if k.topic != nil {
		return k.topic(t)
	}
	return t
}

// A job is a topology under construction, with one branch for each scenario.
type job struct {
	top  *stream.Topology
	a, b payments
	name string // of the current scenario
}

// A scenario exercises one kind of store. All its results depend on saved state.
type scenario struct {
	name    string
	table   bool // only the last result of a key is determined by the input
	overlap bool // rows are part of several windows, so a merge needs equal watermarks
	build   func(j *job)
}

func build(k keying, scenarios []scenario) *stream.Topology {
	j := job{top: stream.New("job")}
	bounded := stream.Watermarks(watermark.Bounded(ms(boundMs)))
	j.a, j.b = j.top.Stream(k.source("a"), bounded), j.top.Stream(k.source("b"), bounded)
	if k.repartition {
		j.a, j.b = j.a.Repartition("moved-a", k.options...), j.b.Repartition("moved-b", k.options...)
	}
	j.a.Merge(j.b).Filter(func(payment) bool { return false }).Map(text).SelectKey(func(string) string { return "" }).To(output)
	for _, s := range scenarios {
		scoped := j
		scoped.name = s.name
		s.build(&scoped)
	}
	return j.top
}

func text(p payment) string { return fmt.Sprint(p.ID, ":", p.Cents) }

func (j *job) emit(s payments) {
	s.SelectKeyRecord(func(r stream.Record[account, payment]) string {
		return fmt.Sprint(j.name, "/", r.Key, r.Window.StartMs(), r.Window.EndMs())
	}).Map(text).To(output)
}

func (j *job) grouped() stream.Grouped[account, payment] { return j.a.GroupByKey() }

func (j *job) cogrouped() stream.Cogrouped[account, payment] {
	return j.grouped().Cogroup(add).With(j.b.GroupByKey(), remove)
}

func changelog(s payments) payments { return s.DeleteWhen(func(p payment) bool { return p.ID%9 == 0 }) }

func regionOf(r stream.Record[account, payment]) account { return account{Region: r.Key.Region} }

// sumRows emits sums of a table of windows. They are wrong if an update does not find the row that it replaces.
func (j *job) sumRows(rows stream.Table[windowed, payment]) {
	region := func(r stream.Record[windowed, payment]) account { return account{Region: r.Key.Key.Region} }
	j.emit(rows.GroupByRecord(j.name+"-by", region).Aggregate(j.name+"-sum", zero, add, remove).Updates())
}

var (
	tumbling   = window.Tumbling(ms(100)).Grace(ms(20))
	hopping    = window.Hopping(ms(120), ms(40)).Grace(ms(10))
	cumulative = window.Cumulative(ms(40), window.Tumbling(ms(320))).Grace(ms(10))
	sliding    = window.Sliding(ms(90)).Grace(ms(10))
	sessions   = window.Gap(ms(60)).Grace(ms(10))
	within     = join.Within(ms(80)).Grace(ms(10))
)

var scenarios = slices.Concat(keyedScenarios, windowScenarios, joinScenarios, processorScenarios)

var keyedScenarios = []scenario{
	{name: "aggregate", table: true, build: func(j *job) { j.emit(j.grouped().Reduce(j.name, add).Updates()) }},
	{name: "table-group", table: true, build: func(j *job) {
		j.emit(changelog(j.a).ToTable(j.name+"-rows").GroupByRecord(j.name+"-by", regionOf).Aggregate(j.name, zero, add, remove).Updates())
	}},
	{name: "table-group-builtin", table: true, build: func(j *job) {
		cents := aggregate.Sum(func(p payment) int64 { return p.Cents })
		sums := changelog(j.a).ToTable(j.name+"-rows").GroupByRecord(j.name+"-by", regionOf).Summarize(j.name, cents)
		j.emit(sums.Updates().Map(func(n int64) payment { return payment{Cents: n} }))
	}},
	{name: "deduplicate", build: func(j *job) { j.emit(j.a.Deduplicate(j.name, func(p payment) int64 { return p.Cents % 3 }, ms(200))) }},
	{name: "newest", build: func(j *job) { j.emit(j.a.Newest(j.name, time.Hour)) }},
	{name: "sorted", build: func(j *job) {
		sorted, _ := changelog(j.b).SortByTime(j.name, ms(20))
		j.emit(sorted)
	}},
	{name: "top", table: true, build: func(j *job) {
		g := changelog(j.a).ToTable(j.name+"-input").GroupByRecord(j.name+"-by", regionOf)
		best := stream.Top(g, j.name, 2, func(p payment) int64 { return p.Cents }, func(p payment) int { return p.ID })
		j.emit(best.Map(func(rows []payment) payment { return pair(rows[0], rows[len(rows)-1]) }).Updates())
	}},
	{name: "latest-version", build: func(j *job) {
		newer, _ := j.a.LatestVersion(j.name, func(p payment) int64 { return p.Cents })
		j.emit(newer)
	}},
}

// failedChanges leaves the records of failed changes in its groups.
var failedChanges = scenario{name: "failed-changes", table: true, build: func(j *job) {
	failing := func(a, b payment) payment {
		if b.ID%3 == 1 {
			panic("rejected")
		}
		return add(a, b)
	}
	rows := j.a.OnError(stream.Skip()).ToTable(j.name + "-rows")
	j.emit(rows.GroupByRecord(j.name+"-by", regionOf).Aggregate(j.name, zero, failing, remove).Updates())
}}

var windowScenarios = []scenario{
	{name: "tumbling", build: func(j *job) { j.emit(j.grouped().Windowed(tumbling).Reduce(j.name, add).Final()) }},
	{name: "hopping", build: func(j *job) { j.emit(j.grouped().Windowed(hopping).Reduce(j.name, add).Final()) }},
	{name: "chained", build: func(j *job) {
		finals := j.grouped().Windowed(tumbling).Reduce(j.name+"-first", add).Final()
		j.emit(finals.GroupByKey().Windowed(window.Tumbling(ms(300))).Reduce(j.name, add).Final())
	}},
	{name: "regrouped", build: func(j *job) {
		j.emit(j.a.GroupByRecord(j.name+"-by", regionOf).Windowed(tumbling).Reduce(j.name, add).Final())
	}},
	{name: "slices", overlap: true, build: func(j *job) {
		j.emit(j.grouped().Windowed(hopping).AggregateMerged(j.name, zero, add, add).Final())
	}},
	{name: "session", build: func(j *job) { j.emit(j.grouped().Sessions(sessions).Reduce(j.name, add).Final()) }},
	{name: "sliding", overlap: true, build: func(j *job) { j.emit(j.grouped().Sliding(sliding).Reduce(j.name, add).Final()) }},
	{name: "sliding-values", overlap: true, build: func(j *job) {
		j.emit(j.grouped().Sliding(sliding).Aggregate(j.name, zero, add).Final())
	}},
	{name: "sliding-cogroup", overlap: true, build: func(j *job) { j.emit(j.cogrouped().Sliding(sliding).Aggregate(j.name, zero).Final()) }},
	{name: "cumulative", build: func(j *job) { j.emit(j.grouped().Cumulative(cumulative).Reduce(j.name, add).Final()) }},
	{name: "cumulative-values", build: func(j *job) { j.emit(j.grouped().Cumulative(cumulative).Aggregate(j.name, zero, add).Final()) }},
	{name: "cumulative-cogroup", build: func(j *job) { j.emit(j.cogrouped().Cumulative(cumulative).Aggregate(j.name, zero).Final()) }},
	{name: "windowed-keys", table: true, build: func(j *job) {
		rows := stream.ByWindow(j.grouped().Windowed(tumbling).Reduce(j.name+"-windows", add), stream.KeepRows(j.name+"-kept", ms(150)))
		j.sumRows(rows.Updates().ToTable(j.name))
	}},
	{name: "windowed-keys-moved", table: true, build: func(j *job) {
		rows := stream.ByWindow(j.grouped().Sessions(sessions).Reduce(j.name+"-windows", add), stream.KeepRows(j.name+"-kept", ms(150)))
		j.sumRows(rows.Updates().Repartition(j.name + "-moved").ToTable(j.name))
	}},
}

var joinScenarios = []scenario{
	{name: "join", build: func(j *job) { j.emit(j.a.Join(j.name, j.b, within, pair)) }},
	{name: "left-join", build: func(j *job) { j.emit(j.a.LeftJoin(j.name, j.b, within, leftPair)) }},
	{name: "self-join", build: func(j *job) { j.emit(j.a.Join(j.name, j.a, join.Between(ms(150), ms(10)), pair)) }},
	{name: "join-forever", build: func(j *job) { j.emit(j.a.Join(j.name, j.b, join.Forever(), pair)) }},
	{name: "as-of", build: func(j *job) {
		j.emit(j.a.LeftJoinAsOf(j.name, changelog(j.b).ToVersionedTable(j.name+"-versions", time.Hour), ms(20), leftPair))
	}},
	{name: "foreign", table: true, build: func(j *job) {
		right := changelog(j.b).Repartition(j.name + "-moved").ToTable(j.name + "-referenced")
		reference := func(p payment) account { return accountOf(int(p.Cents) % 5) }
		j.emit(changelog(j.a).ToTable(j.name+"-rows").LeftJoinForeign(j.name, right, reference, leftPair).Updates())
	}},
}

type processor func(*stream.Context[payment], stream.Record[account, payment]) error

func (f processor) Process(ctx *stream.Context[payment], r stream.Record[account, payment]) error {
	return f(ctx, r)
}

var processorScenarios = []scenario{
	{name: "variables", build: func(j *job) { j.emit(j.a.Process(j.name, declareVariables)) }},
	{name: "timers", build: func(j *job) { j.emit(j.a.Process(j.name, declareTimers)) }},
	{name: "task-maps", build: func(j *job) {
		shared := j.top.SharedMap[int, payment](j.name + "-shared")
		j.emit(j.a.Process(j.name, func(op *stream.Operator) processor {
			own, common := op.TaskMap[int, payment]("own"), op.Shared(shared)
			return func(ctx *stream.Context[payment], r stream.Record[account, payment]) error {
				mine, _ := own.Get(r.Key.ID)
				ours, _ := common.Get(r.Key.ID)
				own.Put(r.Key.ID, add(mine, r.Value))
				common.Put(r.Key.ID, r.Value)
				ctx.Emit(pair(mine, ours))
				return nil
			}
		}))
		j.top.PlaceEntries(j.name+".own", accountOf)
		j.top.PlaceEntries(j.name+"-shared", accountOf)
	}},
	{name: "every", table: true, build: func(j *job) {
		j.emit(j.grouped().Reduce(j.name+"-sum", add).Updates(stream.Every(j.name, ms(150))))
	}},
	{name: "forever", build: func(j *job) { j.emit(j.grouped().Forever(stream.EveryRecords(3)).Reduce(j.name, add)) }},
}

func declareVariables(op *stream.Operator) processor {
	last, list := op.Value[payment]("last"), op.List[payment]("list")
	byCents, series := op.Map[int64, payment]("by-cents"), op.Series[payment]("series", time.Hour)
	return func(ctx *stream.Context[payment], r stream.Record[account, payment]) error {
		sum, _ := last.Get()
		for p := range list.All() {
			sum = add(sum, p)
		}
		for _, p := range byCents.All() {
			sum = add(sum, p)
		}
		for _, p := range series.All() {
			sum = add(sum, p)
		}
		ctx.Emit(sum)
		last.Set(r.Value)
		list.Append(r.Value)
		byCents.Put(r.Value.Cents%4, r.Value)
		series.Put(r.Time, r.Value)
		return nil
	}
}

// declareTimers implements tumbling windows with a timer.
func declareTimers(op *stream.Operator) processor {
	sums := op.Map[int64, payment]("sums")
	var timer *stream.Timer
	setTimer := func() {
		for end := range sums.All() {
			timer.Set(time.UnixMilli(end))
			break
		}
	}
	timer = op.Timer("close", func(ctx *stream.Context[payment], _ account, at time.Time) error {
		sum, _ := sums.Get(at.UnixMilli())
		ctx.Emit(sum)
		sums.Delete(at.UnixMilli())
		setTimer()
		return nil
	})
	return func(_ *stream.Context[payment], r stream.Record[account, payment]) error {
		end := r.Time.UnixMilli()/100*100 + 100
		sum, _ := sums.Get(end)
		sums.Put(end, add(sum, r.Value))
		setTimer()
		return nil
	}
}

func scenariosNamed(names ...string) []scenario {
	return slices.DeleteFunc(slices.Clone(scenarios), func(s scenario) bool { return !slices.Contains(names, s.name) })
}
