package plan

import (
	"slices"
	"time"
)

// A Declaration is a CALL statement, which tells a deployment what to do with existing state.
type Declaration struct {
	At        Position
	Procedure string // Backfill, Renamed or Dropped
	Name      string // of a view or store
	OldName   string
	Revision  int
	Since     time.Time
}

// The procedures of a Declaration.
const (
	Backfill = "backfill"
	Renamed  = "renamed"
	Dropped  = "dropped"
)

// checkBackfills sets Owner.HasStores, and rejects the backfill of a table or view that has nothing to fill.
func (j *Job) checkBackfills() error {
	fillable := map[string]bool{}
	for _, n := range j.Nodes {
		owner := n.Info().Owner
		owner.HasStores = owner.HasStores || j.hasStore(n)
		fillable[owner.Name] = owner.HasStores
	}
	for _, v := range j.Views {
		v.HasStores = v.HasStores || v.HasTable()
		fillable[v.Name] = v.HasStores || v.HasSink()
	}
	for _, d := range j.Declarations {
		if ok, isOwner := fillable[d.Name]; isOwner && !ok && d.Procedure == Backfill {
			return d.At.Errorf("%s keeps no state and writes no output, so a backfill has nothing to fill; "+
				"backfill the views that read it", d.Name)
		}
	}
	return nil
}

func (j *Job) hasStore(node Node) bool {
	switch n := node.(type) {
	case *Window, *Unnest, *Union:
		return false
	case *Join:
		return n.Method != Lookup
	case *Table:
		readsStore := func(in Input) bool { return in.From == node && !in.readsTopic }
		return !n.AppendOnly && (slices.ContainsFunc(j.Views, func(v *View) bool { return readsStore(v.Output) }) ||
			slices.ContainsFunc(j.Nodes, func(reader Node) bool { return slices.ContainsFunc(reader.Info().Inputs, readsStore) }))
	}
	return true
}
