// Package sagadef is what a saga declares about itself to restores, plans and streamrun. The declaration is not stored, and has no effect
// on processing or on the topology's fingerprint.
package sagadef

import (
	"slices"
	"time"
)

// The state variables of a saga's store. A key's first saga is in values, and those of its other tenants are in maps by saga ID.
const (
	ProgressVariable = "saga"
	DataVariable     = "data"
	StuckVariable    = "stuck-sagas" // a copy of one stuck saga of the key

	TenantProgressVariable = "tenant-sagas"
	TenantDataVariable     = "tenant-data"
	TenantStuckVariable    = "tenant-stuck" // copies of the stuck ones

	SignalsVariable = "signals" // a map whose keys begin with a saga ID
)

// UsedIDEntry returns the key of the entry in SignalsVariable with which a restore tells a renamed saga that an ID has been used.
func UsedIDEntry(sagaID string) string { return sagaID + "#used" }

// Declare attaches d to the named processor of a *stream.Topology. Package stream sets it.
var Declare func(topology any, processor string, d *Definition)

// A Definition describes one saga.Saga. It does not change after Declare.
type Definition struct {
	// Names returns all names that the saga has had by Topology.Renamed, from the first, once the topology is built. Declare sets it.
	Names func() []string

	// Replies is the reply topic. The job writes timeouts and the results of calls to it, but unlike other outputs they are not results
	// that reprocessing would reproduce: together with the participants' replies, they are the only record of the saga's decisions.
	Replies string

	Steps []string // the IDs, in order
	Pivot int      // index into Steps; len(Steps) if there is no pivot

	Retain time.Duration
	// RestartLimit is the delay from which participants take a start that is processed again for a second run.
	RestartLimit time.Duration

	// ProgressOf converts a decoded row of ProgressVariable or TenantProgressVariable.
	ProgressOf func(row any) Progress
}

// Progress is the part of a stored saga that plans and restores need.
type Progress struct {
	Open, Completed bool     // neither is set for a compensated saga
	Started         int64    // Unix milliseconds
	Reached         []string // the IDs of the open steps and the finished ones
	Undoable        []string // the IDs of the steps that were sent while they had an Undo, and are not undone
	HasEventID      bool     // otherwise the command IDs are derived from the position or the carried identity of the start
	SentPivot       bool
	PassedPivot     bool
}

// A Conflict is a step at which a definition does not match a saga.
type Conflict struct {
	Step    string
	Removed bool // otherwise the step may need an Undo, but is now the pivot or follows it
}

// Conflicts returns the reasons why an open saga cannot follow d, one for each step.
func (d *Definition) Conflicts(p Progress) (list []Conflict) {
	for _, step := range slices.Concat(p.Reached, p.Undoable) {
		i := slices.Index(d.Steps, step)
		c := Conflict{Step: step, Removed: i < 0}
		if (c.Removed || i >= d.Pivot && !p.PassedPivot && slices.Contains(p.Undoable, step)) && !slices.Contains(list, c) {
			list = append(list, c)
		}
	}
	return list
}

// Unverified returns the steps that a saga has sent before its pivot, that are now the pivot or follow it, and that are not recorded as
// undoable. That record can be incomplete, so the saga may have to undo them and cannot.
func (d *Definition) Unverified(p Progress) (steps []string) {
	for _, step := range p.Reached {
		i := slices.Index(d.Steps, step)
		if (i > d.Pivot || i == d.Pivot && !p.SentPivot) && !p.PassedPivot && !slices.Contains(p.Undoable, step) {
			steps = append(steps, step)
		}
	}
	return steps
}
