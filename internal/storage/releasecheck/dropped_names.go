package releasecheck

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// A dropped field stays in a row until that is written, and a dropped state variable or timer keeps all its rows. The inventory therefore
// remembers their names, and refuses them until a restore has erased the data.

// An Erasure lists the dropped data that the rows of a store may still have.
type Erasure struct {
	Parts     []string // see graph.StoredType; their values lose the dropped fields when they are encoded again
	Variables []string // including timers
}

// IsZero reports whether there is nothing to erase.
func (e Erasure) IsZero() bool { return len(e.Parts)+len(e.Variables) == 0 }

func (c *comparer) refuseReturn(store *Change, what string, avoid remedy.Remedy) {
	flags, dropsTable := "", false
	for _, name := range c.stored.Names() {
		if t := c.stored.Topics[name]; t.Role == inventory.Changelog && t.Unused != nil { // a restore cannot keep it
			flags += " --drop " + t.Store
			dropsTable = dropsTable || c.nodes[name] != nil && !c.nodes[name].IsHistory()
		}
	}
	choices := []remedy.Remedy{avoid}
	if !dropsTable { // one that returns with this release would be refused without its rows
		choices = append(choices, remedy.Erase.With(flags))
	}
	store.refuse("%s: %s, so some keys would have its old value and others none, because dropped data stays in the store until it is "+
		"overwritten or erased", store.subject(), what).Advise(choices...)
}

func readsDropped(reader, stored shape.Shape) bool {
	return slices.ContainsFunc(shape.Compare(stored, reader), func(d shape.Difference) bool { return d.Change == shape.Returned })
}

// compareVariables refuses a state variable or timer that returns to its old rows. A schedule has none that matter.
func (c *comparer) compareVariables(change *Change, t, stored inventory.Topic) {
	for _, name := range variablesOf(t) {
		isLeftOut := c.facts.Savepoint && slices.Contains(c.facts.Drop, inventory.DropEntry(change.Name, name))
		if stored.Pieces[name].Dropped && !isLeftOut {
			c.refuseReturn(change, stored.Pieces[name].Kind+" "+name+" was dropped and is back", remedy.NewName.With())
		}
	}
}

// variablesOf lists the state variables and timers that the writer of a processor's entry has declared. The entry must have a stamp.
func variablesOf(t inventory.Topic) []string {
	return slices.Concat(slices.Sorted(maps.Keys(t.Shapes)), t.Stamp.Timers)
}

// trackDropped marks the dropped names in the next entry of a store, or removes them from it if a restore erases their data.
func (c *comparer) trackDropped(change *Change, next *inventory.Topic) {
	n := change.Node
	if n == nil || change.Role != inventory.Changelog {
		return
	}
	erases := c.facts.Savepoint && !slices.Contains(c.facts.InPlace, change.Stored)
	for _, part := range slices.Sorted(maps.Keys(next.Shapes)) {
		if !next.Shapes[part].HasDropped() {
			continue
		}
		change.Erase.Parts = append(change.Erase.Parts, part)
		if erases {
			next.Shapes[part] = next.Shapes[part].Present()
		}
	}
	for _, name := range slices.Sorted(maps.Keys(next.Pieces)) {
		if _, declared := n.Store.Pieces[name]; declared || !n.IsProcessor() {
			continue
		}
		change.Erase.Variables = append(change.Erase.Variables, name)
		piece := next.Pieces[name]
		piece.Dropped = true
		next.Pieces[name] = piece
		if erases {
			delete(next.Pieces, name)
		}
	}
}
