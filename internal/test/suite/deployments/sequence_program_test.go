package deployments

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// The kinds of branches in a generated release. Topic "in" is a stream that expires, and "other" a compacted table.
const (
	totalBranch  = iota // the sum of each key of the stream
	hourlyBranch        // the sum of each hour of the stream
	lookupBranch        // the stream joined with the table
	viewBranch          // the sum of the table
	branchKinds
)

// A branch leads from the sources to one sink. It keeps its names while it is off, so that they return.
type branch struct {
	on          bool
	store, sink string
	factor      int64        // multiplies the records of the stream
	field       int          // if not 0, a total has a second field, whose encoded name ends with this number
	lastField   int          // it returns with this name
	looksUp     bool         // the stream is joined with the table
	alias       string       // the name of the store after a declared rename
	formerly    string       // its name before a rename that is not declared
	groups      string       // its GroupBy, if that is not named after it
	calls       bool         // the stream passes MapAsync
	global      bool         // the stream looks up a constant in a global table
	copy        string       // if set, a view sums a copy of the table with this name
	laterSink   string       // replaces sink in the next release
	outage      *atomic.Bool // records become dead letters while it is set; may be nil
}

// A program is the source code and the settings of a generated release.
type program struct {
	marker      string // a sink that tells it from all other releases
	branches    [branchKinds]branch
	streamed    string         // if set, the table is read with Stream and ToTable, under this name
	revisions   map[string]int // by store
	since       time.Time
	options     []stream.BackfillOption // others, from remedies
	currentRows bool                    // backfills have CurrentRows for the table
	corrects    bool                    // the backfill of the total has CorrectSinks
	calls       string                  // other declarations, as printed
	migrates    int                     // the field of the old type of the total's Migrate, or 0

	dropState []string
	rollback  string // the ID of the deployment that it undoes
	replays   bool
}

func (p program) table() string { return cmp.Or(p.streamed, "other") }

func (p program) stores() (names []string) {
	for kind, b := range p.branches {
		if b.on && kind != lookupBranch {
			names = append(names, b.store)
		}
		if b.on && b.copy != "" {
			names = append(names, b.copy)
		}
	}
	if p.branches[viewBranch].on || slices.ContainsFunc(p.branches[:], func(b branch) bool { return b.on && b.looksUp }) {
		names = append(names, p.table())
	}
	return names
}

func (p program) has(store string) bool { return slices.Contains(p.stores(), store) }

func (p program) release() release {
	return release(func(top *stream.Topology) {
		in := top.Stream(topic("in"), stream.OnError(stream.DeadLetter("failed")), noDisorder)
		top.GlobalTable(topic("new")).Queried()
		in.GroupByKey().Count("records").Updates().To(topic(p.marker))
		table := func() numberTable { return top.Table(topic("other")) }
		if p.streamed != "" {
			table = sync.OnceValue(func() numberTable { return top.Stream(topic("other")).ToTable(p.streamed) })
		}
		for kind, b := range p.branches {
			if b.on {
				b.build(top, kind, in, table).To(topic(b.sink))
			}
		}
		if total := p.branches[totalBranch]; p.migrates != 0 {
			totalTypes[p.migrates].migrate(top, total.name(), total.field)
		}
		for _, store := range p.stores() {
			options := append(slices.Clip(p.options), stream.Since(p.since))
			if p.corrects && store == p.branches[totalBranch].store {
				options = append(options, stream.CorrectSinks())
			}
			if p.currentRows && p.has(p.table()) {
				options = append(options, stream.CurrentRows(p.table()))
			}
			if revision := p.revisions[store]; revision > 0 {
				top.Backfill(store, revision, options...)
			}
		}
	}).following(p.calls)
}

type (
	plainTotal  struct{ Sum int64 }
	numberTable = stream.Table[string, int64]
	bonusTotal  struct{ Sum, Bonus int64 }
	total1      struct {
		Sum   int64
		Bonus int64 `msgpack:"Bonus1"`
	}
	total2 struct {
		Sum   int64
		Bonus int64 `msgpack:"Bonus2"`
	}
	total3 struct {
		Sum   int64
		Bonus int64 `msgpack:"Bonus3"`
	}
	total4 struct {
		Sum   int64
		Bonus int64 `msgpack:"Bonus4"`
	}
)

// totalTypes is indexed by branch.field.
var totalTypes = []interface {
	aggregate(in numberStream, name string) numberStream
	migrate(top *stream.Topology, name string, toField int)
}{1: totalType[total1]{}, totalType[total2]{}, totalType[total3]{}, totalType[total4]{}}

type totalType[T total1 | total2 | total3 | total4] struct{}

func (totalType[T]) aggregate(in numberStream, name string) numberStream {
	return in.GroupByKey().Aggregate(name, func() (t T) { return },
		func(t T, n int64) T { return T(bonusTotal{bonusTotal(t).Sum + n, bonusTotal(t).Bonus + n}) }).
		Map(func(t T) int64 { return bonusTotal(t).number() }).Updates()
}

func (totalType[T]) migrate(top *stream.Topology, name string, toField int) {
	switch toField {
	case 0:
		top.Migrate(name, func(t T) (plainTotal, error) { return plainTotal{bonusTotal(t).Sum}, nil })
	case 1:
		top.Migrate(name, func(t T) (total1, error) { return total1(t), nil })
	case 2:
		top.Migrate(name, func(t T) (total2, error) { return total2(t), nil })
	case 3:
		top.Migrate(name, func(t T) (total3, error) { return total3(t), nil })
	case 4:
		top.Migrate(name, func(t T) (total4, error) { return total4(t), nil })
	}
}

func (t bonusTotal) number() int64 { return t.Sum + 1_000_000*t.Bonus }

func (b branch) scale(n int64) (int64, error) {
	if b.outage != nil && b.outage.Load() {
		return 0, errors.New("out of service")
	}
	return b.factor * n, nil
}

func (b branch) name() string    { return cmp.Or(b.alias, b.store) }
func (b branch) groupBy() string { return cmp.Or(b.groups, b.store+"-groups") }

func (b branch) build(top *stream.Topology, kind int, in numberStream, table func() numberTable) numberStream {
	name := b.name()
	if b.alias != "" && kind != lookupBranch {
		top.Renamed(b.store, name)
	}
	if kind == viewBranch {
		rows := table()
		if b.copy != "" {
			rows = rows.Updates().ToTable(b.copy)
		}
		return rows.GroupBy(b.groupBy(), all).Reduce(name, add, subtract).Updates()
	}
	if b.looksUp {
		in = in.JoinTable(table(), add)
	}
	if b.calls {
		in = in.MapAsync(2, func(_ context.Context, n int64) (int64, error) { return n, nil })
	}
	if b.global {
		in = in.JoinGlobal(top.GlobalTable(topic("new")), all, add)
	}
	switch in = in.TryMap(b.scale); {
	case kind == lookupBranch:
		return in
	case kind == hourlyBranch:
		return in.GroupBy(b.groupBy(), all).Windowed(window.Tumbling(time.Hour)).Reduce(name, add).Final().SelectKeyRecord(bounds)
	case b.field != 0:
		return totalTypes[b.field].aggregate(in, name)
	}
	return in.GroupByKey().Aggregate(name, func() (t plainTotal) { return },
		func(t plainTotal, n int64) plainTotal { return plainTotal{t.Sum + n} }).Map(func(t plainTotal) int64 { return t.Sum }).Updates()
}
