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
	if name == n.Name {
		j.declareHolder(name, n.Inputs...)
	}
	j.declareBackfill(n.Owner, name)
	j.locate(n.At)
}

// declareBackfill applies the backfill of an owner to one of its stores, or to its topic.
func (j *Job) declareBackfill(owner *plan.Owner, name string) { j.backfill(owner.Name, name) }

// backfill declares the last call with the highest revision for a store or its owner, so a printed call can be appended to any file.
func (j *Job) backfill(owner, name string) {
	var latest plan.Declaration
	for _, d := range j.declarations {
		applies := d.Name == owner || (d.Name == name && !j.owners[name])
		if d.Procedure == plan.Backfill && applies && d.Revision >= latest.Revision {
			latest = d
		}
	}
	if latest.Revision == 0 || j.filled[name] {
		return
	}
	j.filled[name] = true
	j.locate(latest.At)
	j.top.Backfill(name, latest.Revision, stream.Since(latest.Since))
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
		case d.Procedure == plan.Dropped && !j.owners[d.Name]:
			j.top.Dropped(d.Name)
		case d.Procedure == plan.Renamed && !applied[d.At]:
			j.top.Renamed(d.OldName, d.Name)
		case d.Procedure == plan.Backfill && !j.owners[d.Name]:
			j.backfill(d.Name, d.Name)
		}
	}
}
