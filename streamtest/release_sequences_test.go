package streamtest_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// A tableExpr is a node of the syntax tree of a job that derives tables from topics. It is immutable.
type tableExpr struct {
	op   string
	name string // of the topic or the store
	in   []*tableExpr
}

// tableOps lists the operators by their number of inputs.
var tableOps = [][]string{
	{"table"},
	{"filter", "map", "sum", "count", "max", "min"},
	{"join", "left-join", "outer-join", "foreign", "left-foreign"},
}

func (e *tableExpr) String() string { return fmt.Sprint(e.op, ":", e.name, e.in) }

func (e *tableExpr) walk(visit func(*tableExpr)) {
	visit(e)
	for _, in := range e.in {
		in.walk(visit)
	}
}

// stores returns the names of the node's state stores, starting with the one that holds its rows.
func (e *tableExpr) stores() []string {
	switch e.op {
	case "table", "sum", "count":
		return []string{e.name}
	case "max", "min":
		return []string{e.name, e.name + "-rows"}
	case "foreign", "left-foreign":
		return []string{e.name, e.name + "-sent", e.name + "-subscribers", e.name + "-seen"}
	}
	return nil
}

func intTopic(name string) stream.Topic[string, int64] {
	return stream.NewTopic(name, serde.String, serde.Int64)
}

// The user functions, which no release changes.
func isEven(v int64) bool              { return v%2 == 0 }
func successor(v int64) int64          { return v + 1 }
func keyOfValue(v int64) string        { return fmt.Sprint(v % 4) }
func combined(l, r int64) int64        { return 3*l + r }
func plus(sum, v int64) int64          { return sum + v }
func leftOnly(l int64, r *int64) int64 { return combined(l, orZero(r)) }

func orZero(v *int64) int64 {
	if v == nil {
		return 0
	}
	return *v
}

func (e *tableExpr) build(top *stream.Topology) stream.Table[string, int64] {
	var in []stream.Table[string, int64]
	for _, input := range e.in {
		in = append(in, input.build(top))
	}
	switch e.op {
	case "filter":
		return in[0].Filter(isEven)
	case "map":
		return in[0].Map(successor)
	case "sum":
		return in[0].GroupBy(e.name+"-groups", keyOfValue).Reduce(e.name, plus, minus)
	case "count":
		return in[0].GroupBy(e.name+"-groups", keyOfValue).Count(e.name)
	case "max":
		return stream.Top(in[0].GroupBy(e.name+"-groups", keyOfValue), e.name, 1, stream.Identity, stream.Identity).Map(slices.Max)
	case "min":
		return stream.Bottom(in[0].GroupBy(e.name+"-groups", keyOfValue), e.name, 1, stream.Identity, stream.Identity).Map(slices.Min)
	case "join":
		return in[0].Join(in[1], combined)
	case "left-join":
		return in[0].LeftJoin(in[1], leftOnly)
	case "outer-join":
		return in[0].OuterJoin(in[1], func(l, r *int64) int64 { return leftOnly(orZero(l), r) })
	case "foreign":
		return in[0].JoinForeign(e.name, in[1], keyOfValue, combined)
	case "left-foreign":
		return in[0].LeftJoinForeign(e.name, in[1], keyOfValue, leftOnly)
	}
	return top.Table(intTopic(e.name))
}

// rows is the oracle: it applies the definition to the last record of each key, and knows nothing of earlier releases.
func (e *tableExpr) rows(topics map[string]map[string]int64) map[string]int64 {
	out := map[string]int64{}
	if e.op == "table" {
		maps.Copy(out, topics[e.name])
		return out
	}
	right := e.in[len(e.in)-1].rows(topics)
	if e.op == "outer-join" {
		maps.Copy(out, right)
	}
	for key, v := range e.in[0].rows(topics) {
		match := key
		if e.op == "foreign" || e.op == "left-foreign" {
			match = keyOfValue(v)
		}
		switch r, found := right[match]; {
		case e.op == "filter" && !isEven(v), (e.op == "join" || e.op == "foreign") && !found:
		case e.op == "filter":
			out[key] = v
		case e.op == "map":
			out[key] = successor(v)
		case e.op == "sum":
			out[keyOfValue(v)] += v
		case e.op == "count":
			out[keyOfValue(v)]++
		case e.op == "max" || e.op == "min":
			if best, ok := out[keyOfValue(v)]; !ok || (v > best) == (e.op == "max") {
				out[keyOfValue(v)] = v
			}
		default:
			out[key] = combined(v, r)
		}
	}
	return out
}

func (e *tableExpr) storedRows(d *streamtest.Driver) map[string]int64 {
	if e.op != "max" && e.op != "min" {
		return maps.Collect(d.Store[string, int64](e.name))
	}
	rows := map[string]int64{}
	for key, first := range d.Store[string, []int64](e.name) {
		rows[key] = first[0]
	}
	return rows
}

// A release writes the updates of some tables, and reads some topics as streams.
type release struct {
	tables  []*tableExpr
	streams []string
}

func (r release) nodes() (all []*tableExpr) {
	for _, e := range r.tables {
		e.walk(func(e *tableExpr) { all = append(all, e) })
	}
	return all
}

func (r release) inputs() []string {
	topics := slices.Clone(r.streams)
	for _, e := range r.nodes() {
		if e.op == "table" {
			topics = append(topics, e.name)
		}
	}
	return topics
}

// topology builds the release, and drops the stores that only previous has.
func (r release) topology(previous release) *stream.Topology {
	top := stream.New("app")
	for _, e := range r.tables {
		e.build(top).Updates().To(intTopic("out"))
	}
	for _, topic := range r.streams {
		top.Stream(intTopic(topic)).To(intTopic("out"))
	}
	for _, old := range previous.nodes() {
		for _, store := range old.stores() {
			if !slices.ContainsFunc(r.nodes(), func(e *tableExpr) bool { return slices.Contains(e.stores(), store) }) {
				top.Dropped(store)
			}
		}
	}
	return top
}

// A releaseGenerator changes syntax trees at random. It does not know which changes are safe.
type releaseGenerator struct {
	*rand.Rand
	names int
}

func (g *releaseGenerator) topic() string { return fmt.Sprint("t", g.IntN(5)) }

func (g *releaseGenerator) node(in ...*tableExpr) *tableExpr {
	if len(in) == 0 {
		return &tableExpr{op: "table", name: g.topic()}
	}
	g.names++
	return &tableExpr{op: tableOps[len(in)][g.IntN(len(tableOps[len(in)]))], name: fmt.Sprint("s", g.names), in: in}
}

func (g *releaseGenerator) tree(depth int) *tableExpr {
	var in []*tableExpr
	for range min(depth, 1) * []int{0, 1, 1, 1, 2, 2}[g.IntN(6)] {
		in = append(in, g.tree(depth-1))
	}
	return g.node(in...)
}

// mutated returns e with one node wrapped, removed, replaced, renamed or given another operator.
func (g *releaseGenerator) mutated(e *tableExpr) *tableExpr {
	other := g.node(e.in...)
	switch choice := g.IntN(10); {
	case choice == 0 || len(e.in) == 0 && choice < 5:
		return g.node(e)
	case choice == 1 || len(e.in) == 0 && choice < 8:
		in := []*tableExpr{e, g.tree(1)}
		g.Shuffle(2, func(i, j int) { in[i], in[j] = in[j], in[i] })
		return g.node(in...)
	case len(e.in) == 0 || choice == 2:
		return other
	case choice == 3:
		return e.in[g.IntN(len(e.in))]
	case choice < 6:
		return &tableExpr{other.op, e.name, e.in}
	}
	in, i := slices.Clone(e.in), g.IntN(len(e.in))
	in[i] = g.mutated(in[i])
	return &tableExpr{e.op, e.name, in}
}

// next returns a valid successor of the last release, which may be an earlier one.
func (g *releaseGenerator) next(history []release) release {
	for last := history[len(history)-1]; ; {
		r := release{slices.Clone(last.tables), slices.Clone(last.streams)}
		switch choice, i := g.IntN(10), g.IntN(max(len(r.tables), 1)); {
		case choice < 2 || len(r.tables) == 0:
			r.tables = append(r.tables, g.tree(3))
		case choice == 2:
			r.tables = slices.Delete(r.tables, i, i+1)
		case choice == 3:
			r.streams = []string{g.topic()}
		case choice == 4:
			r = history[g.IntN(len(history))]
		default:
			r.tables[i] = g.mutated(r.tables[i])
		}
		if _, err := r.topology(last).Build(stream.Config{Brokers: []string{"unused:9092"}, StateDir: "unused"}); err == nil {
			return r
		}
	}
}

// Whatever release the change check accepts, each table equals its definition. A refused release changes nothing, and an unchanged
// one is never refused.
func TestAcceptedReleasesKeepTablesExact(t *testing.T) {
	accepted, refused := 0, 0
	for seed := range tier.Cases(150) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			a, r := runReleases(t, &releaseGenerator{Rand: rand.New(rand.NewPCG(uint64(seed), 0))})
			accepted, refused = accepted+a, refused+r
		})
	}
	t.Logf("%d releases were accepted, and %d refused", accepted, refused)
	require.GreaterOrEqual(t, accepted, refused/2, "the check passes by refusing nearly everything")
}

func runReleases(t *testing.T, g *releaseGenerator) (accepted, refused int) {
	history := []release{g.next([]release{{}})}
	d := streamtest.New(t, history[0].topology(release{}), streamtest.Partitions(2))
	topics, now := map[string]map[string]int64{}, time.Unix(0, 0)
	for round := 0; ; round++ {
		current := history[len(history)-1]
		for range g.IntN(3) * 5 {
			inputs := current.inputs()
			topic, key, value := inputs[g.IntN(len(inputs))], fmt.Sprint(g.IntN(4)), g.Int64N(10)
			if now = now.Add(time.Second); topics[topic] == nil {
				topics[topic] = map[string]int64{}
			}
			d.SendRecord(intTopic(topic), stream.Record[string, int64]{Key: key, Value: value, Deleted: value == 0, Time: now})
			if topics[topic][key] = value; value == 0 {
				delete(topics[topic], key)
			}
		}
		for _, e := range current.nodes() {
			if len(e.stores()) > 0 {
				require.Equal(t, e.rows(topics), e.storedRows(d), "%v after %v", e, history)
			}
		}
		if round == 6 {
			d.Restore(current.topology(current))
			return accepted, refused
		}
		next := g.next(history)
		err := d.Try(func() { d.Restore(next.topology(current)) })
		if err == nil {
			history, accepted = append(history, next), accepted+1
			continue
		}
		require.ErrorAs(t, err, new(*inventory.RefusedError), "%v after %v", next, history)
		refused++
		d.Crash()
	}
}
