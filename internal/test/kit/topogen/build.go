package topogen

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/model/batch"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

type (
	records = stream.Stream[string, int64]
	table   = stream.Table[string, int64]
	record  = stream.Record[string, int64]
)

// IdleTimeout is the idle timeout of the sources, in a case that has one.
const IdleTimeout = time.Second

// An App is one of the applications of a case. A case has several if it has a Cut.
type App struct {
	Name    string
	Sources []int          // the nodes whose topics it reads
	Sinks   map[int]string // the topic of each node that it writes
	c       Case
	nodes   []int
	// Backfills holds the revision of each declared backfill. It is nil unless the application is one of Case.Releases.
	Backfills map[string]int
	// BackfillOptions apply to all backfills. The key is an option's source text.
	BackfillOptions map[string]stream.BackfillOption
	// Partitions is the partition count of the repartition topics, or 0 for the default.
	Partitions int
}

// Writers returns the applications that write the topic of a Cut, in the order in which they must run to their end.
func (c Case) Writers() (apps []App) {
	if !c.GoesIdle() {
		c.Ending = batch.Bounded
	}
	for i, n := range c.Nodes {
		if n.Op == batch.Cut {
			apps = append(apps, c.app(fmt.Sprint("writer-", i), map[int]string{n.In[0]: Topic(i)}))
		}
	}
	return apps
}

// Final returns the application that writes the sinks.
func (c Case) Final() App {
	sinks := map[int]string{}
	for _, i := range c.Sinks() {
		sinks[i] = SinkTopic(i)
	}
	return c.app("job", sinks)
}

func (c Case) app(name string, sinks map[int]string) App {
	a, needed := App{Name: name, Sinks: sinks, c: c}, map[int]bool{}
	for i, n := range slices.Backward(c.Nodes) {
		if !needed[i] && sinks[i] == "" {
			continue
		}
		if a.nodes = append(a.nodes, i); n.In == nil || n.Op == batch.Cut {
			a.Sources = append(a.Sources, i)
			continue
		}
		for _, in := range n.In {
			needed[in] = true
		}
	}
	slices.Reverse(a.nodes)
	return a
}

// Reads reports whether the application reads a topic.
func (a App) Reads(topic string) bool {
	return slices.ContainsFunc(a.Sources, func(i int) bool { return Topic(i) == topic })
}

// validate returns the errors that Build reports for the applications of a case.
func (c Case) validate() error {
	for _, a := range append(c.Writers(), c.Final()) {
		if _, err := hooks.PlanOf(a.Topology(), ""); err != nil {
			return err
		}
	}
	return nil
}

// A builder translates nodes into calls of the DSL.
type builder struct {
	Case
	top     *stream.Topology
	streams map[int]records
	tables  map[int]table
	globals map[int]stream.GlobalTable[string, int64]
	resized []stream.TopicOption // for each repartition topic
}

var anyOrderAdvice = regexp.MustCompile(`declare AnyOrder\("([^"]+)"\)`)

// Topology returns a new topology of the application. It follows the advice of Build to waive an order that cannot be kept, and that the
// model does not assume. A watchdog needs its order, so its job remains invalid.
func (a App) Topology() *stream.Topology {
	top := a.declare()
	if a.c.Count(batch.JoinTable, batch.ProcessTimer) == 0 {
		return top
	}
	_, err := hooks.PlanOf(a.declare(), "")
	for _, match := range anyOrderAdvice.FindAllStringSubmatch(fmt.Sprint(err), -1) {
		if !strings.HasPrefix(match[1], string(batch.Watchdog)) {
			top.AnyOrder(match[1])
		}
	}
	return top
}

func (a App) declare() *stream.Topology {
	b := &builder{
		Case: a.c, top: stream.New(a.Name),
		streams: map[int]records{}, tables: map[int]table{}, globals: map[int]stream.GlobalTable[string, int64]{},
	}
	b.Combining.force(b.top, b.Seed)
	if a.Partitions > 0 {
		b.resized = append(b.resized, stream.Partitions(a.Partitions))
	}
	for _, i := range a.nodes {
		n := node{b.Nodes[i], i, fmt.Sprint(b.Nodes[i].Op, "-", i)}
		switch n.Op.Output() {
		case batch.KindGlobal:
			b.globals[i] = b.top.GlobalTable(topic(Topic(i)), stream.OnError(stream.Skip()))
		case batch.KindTable:
			if b.tables[i] = b.table(n); a.Sinks[i] == scratchTopic { // no backfill could correct a copy of the table in that shared topic
				b.tables[i].Updates().Filter(func(int64) bool { return true }).To(topic(scratchTopic))
			} else if a.Sinks[i] != "" {
				b.tables[i].Updates().To(topic(a.Sinks[i]))
			}
		default:
			if b.streams[i] = b.stream(n); a.Sinks[i] != "" {
				b.sink(n, topic(a.Sinks[i]), a.Backfills == nil)
			}
		}
	}
	for name, revision := range a.Backfills {
		b.top.Backfill(name, revision, slices.Collect(maps.Values(a.BackfillOptions))...)
	}
	return b.top
}

// A node is a node of the job with its index, and the name of its store.
type node struct {
	batch.Node
	index int
	name  string
}

func (n node) is(form, of int) bool { return n.Form%of == form }

func (n node) keeps(flag int) bool { return n.Variant&flag != 0 }

// ttl returns the options of a store whose TTL is n.A.
func (n node) ttl() []state.Option {
	if n.A == 0 {
		return nil
	}
	return []state.Option{state.TTL(millis(n.A))}
}

func topic(name string) stream.Topic[string, int64] {
	return stream.NewTopic(name, serde.String, serde.Int64)
}

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// source returns the topic and options of a source or Cut.
func (b *builder) source(n node) (stream.Topic[string, int64], []stream.SourceOption) {
	t, strategy := topic(Topic(n.index)), watermark.Bounded(millis(n.A))
	if n.Timestamps {
		t = t.Timestamps(func(v int64) time.Time { return time.UnixMilli(b.TimeOf(v)) })
	}
	if b.GoesIdle() {
		strategy = strategy.Idle(IdleTimeout)
	}
	if b.Ending == batch.Advance {
		strategy = strategy.AdvanceWhenIdle()
	}
	opts := []stream.SourceOption{stream.Watermarks(strategy), stream.From(time.UnixMilli(0))} // a table may begin much later
	if b.Skipped {
		opts = append(opts, stream.OnError(stream.Skip()))
	}
	return t, opts
}

func (b *builder) sink(n node, t stream.Topic[string, int64], mayRoute bool) {
	if mayRoute && n.is(4, 5) {
		b.streams[n.index].Route(func(record) stream.Topic[string, int64] { return t })
		return
	}
	b.streams[n.index].To(t)
}

// discard uses an output that the case does not check.
func discard(s records) {
	s.FilterRecord(func(record) bool { return false }).MapRecord(valueOf).To(topic(discardTopic))
}

func valueOf(r record) int64 { return r.Value }

// onRecord adapts a function of a value to the Record variant of an operator.
func onRecord[T any](f func(int64) T) func(record) T { return func(r record) T { return f(r.Value) } }

func keyOf(n node) func(int64) string { return func(v int64) string { return batch.KeyOf(v, n.A) } }

func inner(left, right int64) int64 { return batch.Pair(&left, &right) }

func leftOuter(left int64, right *int64) int64 { return batch.Pair(&left, right) }

func zero() int64 { return 0 }

func add(a, b int64) int64 { return a + b }
