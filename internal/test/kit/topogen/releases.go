package topogen

import (
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/model/batch"
	"github.com/weirstream/weir/stream"
)

// scratchTopic takes the output of an operator whose consumers a later release adds.
const scratchTopic = "scratch"

// GenerateForReleases is like Generate, but returns a case with one application, and without early topics. A backfill orders its inputs
// by event time, and cannot know that some records once arrived before the others.
//
// Most cases get live input, because a wrong store shows only if records arrive both before and after the deployment.
func GenerateForReleases(seed uint64) Case {
	for ; ; seed += 1 << 32 {
		c := Generate(seed)
		c.Live = c.Live || !c.GoesIdle() && !c.Compacted && seed%8 != 0
		for i := range c.Nodes {
			c.Nodes[i].Early = false
		}
		if _, err := c.Expect(); err == nil && c.Count(batch.Cut) == 0 {
			return c
		}
	}
}

// Releases returns two or three releases that grow into the final application. All but the last may have a defect upstream of the sinks
// that the last one adds. Every sink must end up as if the last release had always run.
//
// A release declares a backfill for each new sink, and for each history that is new or had the defect. Except at random, it declares
// none for a view, the table of a topic, or a store with a visible defect. It must be refused if one of those would be wrong.
func (c Case) Releases() (releases []App) {
	rng, final := rand.New(rand.NewPCG(c.Seed, 2)), c.Final()
	count, added, backfills := 2+rng.IntN(2), map[int]int{}, map[string]int{}
	for _, i := range final.nodes {
		if c.Nodes[i].Op != batch.Global {
			added[i] = rng.IntN(count+1) * min(len(added), 1) // the first release is not empty
		}
	}
	defective := c.withDefect(rng)
	affected, deployed := defective.affected, map[string]bool{}
	for _, i := range defective.addedTo { // the second release adds a view without a sink, whose backfill would fill it
		count, added[i] = 3, 0
	}
	for number := range count {
		isLast, sinks := number == count-1, map[int]string{}
		for i, since := range added {
			if number == 0 && affected[i] && defective.addedTo != nil {
				continue
			}
			if topic := final.Sinks[i]; topic != "" && (isLast || since <= number && !affected[i]) {
				sinks[i], backfills[topic] = topic, 1
			} else if !isLast && (since <= number || affected[i]) {
				sinks[i] = scratchTopic
			}
		}
		release := defective.app(final.Name, sinks)
		if isLast {
			release = final
		}
		for _, store := range release.stores() {
			isChecked := store.IsView() || store.MirrorsTopic() || deployed[store.Name] && nodeOf(store.Name) == defective.visibleIn
			atRandom := defective.addedTo == nil && rng.IntN(8) == 0
			if !isChecked && (!deployed[store.Name] || isLast && affected[nodeOf(store.Name)]) || atRandom {
				backfills[store.Name] += revisionStep
			}
			deployed[store.Name] = true
		}
		release.Backfills, release.BackfillOptions = maps.Clone(backfills), map[string]stream.BackfillOption{}
		releases = append(releases, release)
	}
	return releases
}

// revisionStep leaves room for the revisions that a test declares on Weir's advice.
const revisionStep = 10

var nodeNumber = regexp.MustCompile(`\d+`)

// nodeOf returns the index of the node that a store belongs to.
func nodeOf(store string) int {
	i, _ := strconv.Atoi(nodeNumber.FindString(store))
	return i
}

// stores returns the application's stores. If its topology is invalid, starting it reports that.
func (a App) stores() []*graph.Node {
	plan, _ := hooks.PlanOf(a.Topology(), "")
	return slices.DeleteFunc(plan.Nodes, func(n *graph.Node) bool { return n.Kind != graph.Stateful })
}
