package restore

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// checkDrops refuses a name in --drop that leaves nothing out. The operator would otherwise believe that the state is gone.
func (r *restore) checkDrops() {
	offered, aliases := r.droppable()
	for _, name := range r.opts.Drop {
		if !slices.Contains(slices.Concat(offered, aliases, r.comparison.AppliedDrops), name) {
			r.report.refuse("--drop %q matches nothing that the restore could leave out; correct the name or remove it. The names are: %s",
				name, cmp.Or(strings.Join(offered, ", "), "none"))
		}
	}
}

// droppable returns the names of the saved stores, state variables and topics, and the other spellings that --drop accepts for them.
func (r *restore) droppable() (offered, aliases []string) {
	for _, c := range r.comparison.Changes {
		if c.Stored == "" {
			continue
		}
		names := []string{c.Name}
		if c.Node != nil {
			names = append(names, c.Node.Name)
		}
		offered, aliases = append(offered, c.Name), append(aliases, names...)
		if saved := r.manifest.Inventory.Topics[c.Stored]; saved.Role == inventory.Changelog {
			for variable := range saved.Pieces {
				offered = append(offered, c.Name+":"+variable)
				for _, name := range names {
					for _, separator := range rows.VariableSeparators {
						aliases = append(aliases, name+separator+variable)
					}
				}
			}
		}
	}
	edits := slices.Collect(maps.Keys(r.target.internal))
	for _, t := range r.manifest.Topics {
		edits = append(edits, t.Name)
	}
	offered = append(offered, slices.DeleteFunc(edits, func(name string) bool { return !r.namesEdits(name) })...)
	slices.Sort(offered)
	return slices.Compact(offered), aliases
}

// unusedStores returns the names that Options.DropUnused stands for.
func (r *restore) unusedStores() (names []string) {
	needed := inventory.Of(r.plan, r.layout.Tasks)
	for topic, t := range r.manifest.Inventory.Topics {
		if _, isNeeded := needed[topic]; r.opts.DropUnused && t.Role == inventory.Changelog && t.Unused != nil && !isNeeded {
			names = append(names, t.Store)
		}
	}
	return names
}
