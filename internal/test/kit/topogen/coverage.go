package topogen

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/internal/test/kit/model/batch"
)

// Ops lists the operators that the generator uses.
var Ops = []batch.Op{
	batch.Stream, batch.Table, batch.Global,
	batch.Filter, batch.Map, batch.TryMap, batch.FlatMap, batch.DeleteWhen, batch.Peek, batch.Split, batch.Merge, batch.Rekey,
	batch.Repartition, batch.Cut, batch.MapAsync, batch.MapDurable, batch.Deduplicate, batch.LatestVersion, batch.Newest,
	batch.SortByTime, batch.ProcessState, batch.ProcessTimer, batch.Forever,
	batch.Tumbling, batch.Hopping, batch.Sliding, batch.Cumulative, batch.Session, batch.Late, batch.WindowUpdates, batch.ByWindow,
	batch.Join, batch.JoinTable, batch.JoinGlobal, batch.JoinAsOf,
	batch.ToTable, batch.Aggregate, batch.TableFilter, batch.TableMap, batch.TableJoin, batch.JoinForeign, batch.GroupTable,
	batch.Top, batch.Updates, batch.Every, batch.Changes,
}

// A Pair is an operator and another that reads its output.
type Pair struct{ From, To batch.Op }

// Pairs returns all pairs of operators whose types fit.
var Pairs = sync.OnceValue(func() (pairs []Pair) {
	for _, to := range Ops {
		for _, from := range Ops {
			if slices.Contains(to.Inputs(), from.Output()) {
				pairs = append(pairs, Pair{from, to})
			}
		}
	}
	// Neighboring seeds should differ in both operators.
	slices.SortStableFunc(pairs, func(a, b Pair) int { return int(scatter(a) - scatter(b)) })
	return pairs
})

func scatter(p Pair) int64 {
	return batch.Mix(int64(slices.Index(Ops, p.From)), int64(slices.Index(Ops, p.To)))
}

// conditions maps the name of each condition to a test of whether a case has it.
var conditions = map[string]func(c Case) bool{
	"backlog":         func(c Case) bool { return !c.Live },
	"live":            func(c Case) bool { return c.Live },
	"transactional":   func(c Case) bool { return c.Transactional },
	"aborted":         func(c Case) bool { return c.Aborted },
	"compacted":       func(c Case) bool { return len(c.CompactedTopics()) > 0 },
	"skipped":         func(c Case) bool { return c.Skipped },
	"distant brokers": func(c Case) bool { return c.Distant },
	"Kafka 3":         func(c Case) bool { return c.Kafka3 },
	"short queues":    func(c Case) bool { return c.ShortQueues },
	"crash":           func(c Case) bool { return c.Crash },
	"two workers":     func(c Case) bool { return c.Workers > 1 },
	"commits at 2 ms": func(c Case) bool { return c.Commits.Milliseconds() == 2 },
	"commits at 3 s":  func(c Case) bool { return c.Commits.Seconds() == 3 },
	"bounded":         func(c Case) bool { return c.Ending == batch.Bounded },
	"heartbeat":       func(c Case) bool { return c.Ending == batch.Heartbeat },
	"idle":            func(c Case) bool { return c.Ending == batch.Idle },
	"advance":         func(c Case) bool { return c.Ending == batch.Advance },
	"timestamps": func(c Case) bool {
		return slices.ContainsFunc(c.Nodes, func(n batch.Node) bool { return n.Timestamps })
	},
	"empty partition": func(c Case) bool {
		used := map[int]bool{}
		for _, r := range c.Records {
			used[c.Partition(r.Key)] = true
		}
		return len(used) < c.Partitions
	},
}

// Coverage counts the pairs of operators, and of an operator and a condition, in a set of cases. An operator counts only
// if it emitted something.
type Coverage struct {
	cases int
	seen  map[string]bool
}

// Add counts a case.
func (v *Coverage) Add(c Case, want batch.Result) {
	if v.cases++; v.seen == nil {
		v.seen = map[string]bool{}
	}
	var active []string
	for name, has := range conditions {
		if has(c) {
			active = append(active, name)
		}
	}
	for i, n := range c.Nodes {
		if want.Sizes[i] == 0 {
			continue
		}
		for _, in := range n.In {
			if want.Sizes[in] > 0 {
				v.seen[fmt.Sprint(c.Nodes[in].Op, " -> ", n.Op)] = true
			}
		}
		for _, name := range active {
			v.seen[fmt.Sprint(n.Op, " + ", name)] = true
		}
	}
}

// Missing returns the pairs of operators, and of an operator and a condition, that no case had.
func (v *Coverage) Missing() (pairs, conditioned []string) {
	for _, p := range Pairs() {
		if name := fmt.Sprint(p.From, " -> ", p.To); !v.seen[name] {
			pairs = append(pairs, name)
		}
	}
	for _, op := range Ops {
		for _, condition := range slices.Sorted(maps.Keys(conditions)) {
			isPossible := op != batch.Cut || condition != "live" // the second job starts after the first has ended
			if name := fmt.Sprint(op, " + ", condition); isPossible && !v.seen[name] {
				conditioned = append(conditioned, name)
			}
		}
	}
	return pairs, conditioned
}

// String reports the coverage, and lists the first missing pairs.
func (v *Coverage) String() string {
	const listed = 20
	pairs, conditioned := v.Missing()
	all, missing := len(Ops)*len(conditions)-1, slices.Concat(pairs, conditioned)
	text := fmt.Sprintf("%d cases cover %d of %d pairs of operators, and %d of %d pairs of an operator and a condition",
		v.cases, len(Pairs())-len(pairs), len(Pairs()), all-len(conditioned), all)
	if len(missing) > 0 {
		text += "; not " + strings.Join(missing[:min(len(missing), listed)], ", ")
	}
	return text
}

// Complete is a number of consecutive seeds that must cover all pairs of both kinds.
const Complete = 5000
