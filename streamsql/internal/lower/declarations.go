package lower

import (
	"strings"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// A CALL that names a table or view applies to each of its stores. Any other name is passed to the topology as it is.

// declareName records the signature of a store or repartition topic of n, and the names that it had under earlier names of its owner.
func (j *Job) declareName(n *plan.Common, name, signature string) {
	j.top.Signature(name, signature)
	suffix := strings.TrimPrefix(name, n.Owner.Name)
	for _, d := range j.renamesOf(n.Owner.Name) {
		j.locate(d.At)
		j.top.Renamed(d.OldName+suffix, d.Name+suffix)
	}
	j.locate(n.At)
}

// renamesOf returns the chain of renames that ends in name, latest first.
func (j *Job) renamesOf(name string) (chain []plan.Declaration) {
	for seen := map[string]bool{}; !seen[name]; {
		seen[name] = true
		current := name
		for _, d := range j.declarations {
			if d.Procedure == plan.Renamed && d.Name == current {
				chain, name = append(chain, d), d.OldName
			}
		}
	}
	return chain
}

func (j *Job) declareStore(n *plan.Common, name, signature string) {
	j.declareName(n, name, j.withConsistency(n, signature))
	j.declareBackfill(n.Owner, name)
	j.locate(n.At)
}

// declareBackfill applies the backfill of an owner to one of its stores, or to its topic.
func (j *Job) declareBackfill(owner *plan.Owner, name string) {
	for _, d := range j.declarations {
		if d.Procedure == plan.Backfill && d.Name == owner.Name {
			j.backfill(name, d)
		}
	}
}

func (j *Job) backfill(name string, d plan.Declaration) {
	j.locate(d.At)
	j.top.Backfill(name, d.Revision, stream.Since(d.Since), stream.CorrectSinks())
}

// declareByStoreName passes on the declarations that do not name a table or view.
func (j *Job) declareByStoreName() {
	applied := map[plan.Position]bool{}
	for owner := range j.owners {
		for _, d := range j.renamesOf(owner) {
			applied[d.At] = true
		}
	}
	for _, d := range j.declarations {
		switch j.locate(d.At); {
		case d.Procedure == plan.Dropped:
			j.top.Dropped(d.Name)
		case d.Procedure == plan.Renamed && !applied[d.At]:
			j.top.Renamed(d.OldName, d.Name)
		case d.Procedure == plan.Backfill && !j.owners[d.Name]:
			j.backfill(d.Name, d)
		}
	}
}
