package assignor

import (
	"fmt"

	"github.com/weirstream/weir/internal/data/remedy"
)

// TopologyError reports that this instance's topology differs from the one that its group runs.
type TopologyError struct {
	Own   string // this instance's Fingerprint or, if only those differ, its stores or field aliases
	Group string // the same for the group
	// Refused is true if the group leader rejected this topology; the worker must then stop and leave the group. If
	// false, the broker only replayed a stored assignment to a restarted static member. The client rejoins
	// automatically and the leader decides.
	Refused bool
}

func (e *TopologyError) Error() string {
	return fmt.Sprintf("assign: the group runs a different topology (%s) than this instance (%s)"+remedy.List(
		"stop every instance before starting a changed topology",
		"use a new application ID",
	), e.Group, e.Own)
}
