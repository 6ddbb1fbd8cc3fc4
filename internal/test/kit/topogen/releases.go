package topogen

import (
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/model/batch"
)

// scratchTopic takes the output of an operator whose consumers a later release adds.
const scratchTopic = "scratch"

// GenerateForReleases is like Generate, but returns a case with one application, whose lookups follow event time alone. A backfill
// cannot know that a table's records arrived early.
func GenerateForReleases(seed uint64) Case {
	for ; ; seed += 1 << 32 {
		c := Generate(seed)
		arrivesEarly := slices.ContainsFunc(c.Nodes, func(n batch.Node) bool { return n.Early })
		if c.Count(batch.Cut) == 0 && (!arrivesEarly || c.Count(batch.JoinTable) == 0) {
			return c
		}
	}
}

// Releases returns two or three releases that grow into the final application. Each declares a backfill for the sinks that it adds, and
// some for a store too, as if its function had been corrected. Every sink must end up as if the last release had always run.
func (c Case) Releases() (releases []App) {
	rng, final := rand.New(rand.NewPCG(c.Seed, 2)), c.Final()
	count, added, backfills := 2+rng.IntN(2), map[int]int{}, map[string]int{}
	for _, i := range final.nodes {
		if c.Nodes[i].Op != batch.Global {
			added[i] = rng.IntN(count+1) * min(len(added), 1) // the first release is not empty
		}
	}
	for number := range count {
		sinks := map[int]string{}
		for i, since := range added {
			switch topic := final.Sinks[i]; {
			case topic != "" && min(since, count-1) <= number:
				if sinks[i] = topic; since > 0 {
					backfills[topic] = 1
				}
			case since <= number && number < count-1:
				sinks[i] = scratchTopic
			}
		}
		release := c.app(final.Name, sinks)
		if number > 0 {
			for _, store := range release.stores() {
				if !slices.Contains(releases[number-1].stores(), store) || rng.IntN(6) == 0 {
					backfills[store]++
				}
			}
		}
		release.Backfills = maps.Clone(backfills)
		releases = append(releases, release)
	}
	return releases
}

// stores returns the names of the application's stores. If its topology is invalid, starting it reports that.
func (a App) stores() (names []string) {
	plan, _ := hooks.PlanOf(a.Topology(), "")
	for _, n := range plan.Nodes {
		if n.Kind == graph.Stateful {
			names = append(names, n.Name)
		}
	}
	return names
}
