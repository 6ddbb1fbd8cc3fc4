// Package job defines applications that use every kind of state store. Its field names and strings are stored in fixtures and must not
// change.
package job

import (
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// App is the application name, and Partitions the partition count of its topics.
const (
	App        = "formats"
	Partitions = 2
	Half       = 300 // records per source topic in a fixture
	All        = 2 * Half
)

var (
	numbers = stream.NewTopic("numbers", serde.String, serde.Int64)
	rows    = stream.NewTopic("rows", serde.String, serde.Int64)
	results = stream.NewTopic("results", serde.String, serde.String)
)

// A Job is a topology with its input.
type Job struct {
	Topology func() *stream.Topology
	Input    func(from, to int) []*kgo.Record
	Topics   []string // sources and sinks; the main source comes first
}

// Jobs are all jobs by name. The others register themselves from their own files.
var Jobs = map[string]Job{"numbers": {Topology, Input, []string{numbers.Name, rows.Name, results.Name}}}

// A spread is a minimum and maximum, stored as MessagePack.
type spread struct{ Least, Greatest int64 }

func (s spread) with(n int64) spread {
	if s == (spread{}) {
		return spread{n, n}
	}
	return spread{min(s.Least, n), max(s.Greatest, n)}
}

// Topology returns the "numbers" topology. Each output key is the store name followed by the record key.
func Topology() *stream.Topology {
	top := stream.New(App)
	s, table := top.Stream(numbers, stream.Watermarks(watermark.Bounded(5*time.Second))), top.Table(rows)

	out("count", s.GroupByKey().Count("count").Updates())
	out("rows", table.Updates())
	out("once", s.Deduplicate("once", func(n int64) int64 { return n % 50 }, time.Minute))
	out("process", s.Process("process", newProcess))
	out("foreign", table.JoinForeign("foreign", s.ToTable("latest"), refer, add).Updates())
	right := s.Map(func(n int64) int64 { return -n })
	out("join", s.Join("join", right, join.Within(9*time.Second), func(l, r int64) int64 { return l - 10_000*r }))
	out("as-of", right.JoinAsOf("as-of", s.ToVersionedTable("history", time.Minute), 5*time.Second, add))

	by := s.GroupBy("by-digit", func(n int64) string { return strconv.FormatInt(n%10, 10) })
	out("spread", by.Aggregate("spread", func() spread { return spread{} }, spread.with).Updates())
	windows("tumbling", by.Windowed(window.Tumbling(20*time.Second)).Count("tumbling"))
	windows("hopping", by.Windowed(window.Hopping(40*time.Second, 10*time.Second)).Count("hopping"))
	windows("session", s.GroupByKey().Sessions(window.Gap(8*time.Second)).Reduce("session", add))
	return top
}

func add(a, b int64) int64 { return a + b }

func refer(n int64) (string, bool) { return key(int(n)), n%5 != 0 }

func out[V any](store string, s stream.Stream[string, V]) {
	s.SelectKeyRecord(func(r stream.Record[string, V]) string { return store + "/" + r.Key }).
		Map(func(v V) string { return fmt.Sprint(v) }).To(results)
}

func windows[V any](store string, t stream.WindowedTable[string, V]) {
	t.Final().SelectKeyRecord(func(r stream.Record[string, V]) string {
		return fmt.Sprintf("%s/%s/%d", store, r.Key, r.Window.StartMs())
	}).Map(func(v V) string { return fmt.Sprint(v) }).To(results)
}

// A process is a processor with value, list and map state and a timer.
type process struct {
	sum  *state.Value[int64]
	last *state.List[int64]
	seen *state.Map[int64, string]
	due  *stream.Timer
}

func newProcess(op *stream.Operator) *process {
	p := &process{sum: op.Value[int64]("sum"), last: op.List[int64]("last"), seen: op.Map[int64, string]("seen")}
	p.due = op.Timer("due", p.fire)
	return p
}

// Process adds the record to each state variable and sets the timer.
func (p *process) Process(_ *stream.Context[string], r stream.Record[string, int64]) error {
	sum, _ := p.sum.Get()
	p.sum.Set(sum + r.Value)
	p.last.Append(r.Value)
	p.seen.Put(r.Value%7, r.Key)
	p.due.Set(r.Time.Add(11 * time.Second))
	return nil
}

func (p *process) fire(ctx *stream.Context[string], _ string, at time.Time) error {
	sum, _ := p.sum.Get()
	n := int64(0)
	for v := range p.last.All() {
		n = n*31 + v
	}
	seen := 0
	for range p.seen.All() {
		seen++
	}
	ctx.Emit(fmt.Sprintf("%d %d %d %d", sum, n, seen, at.UnixMilli()))
	return nil
}

// Input returns the input records with indexes in [i, j).
func Input(i, j int) (list []*kgo.Record) {
	for ; i < j; i++ {
		value, _ := serde.Int64.Append(nil, int64(i)+1) // 0 denotes an empty spread
		at := time.UnixMilli(int64(i) * 700).Add(-time.Duration(i%4) * time.Second)
		for _, topic := range []string{numbers.Name, rows.Name} {
			list = append(list, &kgo.Record{Topic: topic, Key: []byte(key(i)), Value: value, Timestamp: at})
		}
	}
	return list
}

func key(i int) string { return "k" + strconv.Itoa(i%9) }
