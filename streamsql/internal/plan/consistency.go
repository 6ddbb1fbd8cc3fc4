package plan

import (
	"fmt"
	"slices"
)

// The values of the setting consistency.
const (
	Serial   = "serial"
	Eventual = "eventual"
)

// chooseConsistency sets Job.Serial. Without the setting, a job is serial if it could otherwise publish a row that its query has never had.
func (j *Job) chooseConsistency() {
	if i := slices.IndexFunc(j.Nodes, combinesUpdates); i >= 0 && j.Consistency == "" {
		j.serialFor = j.Nodes[i].Info().Owner
	}
	j.Serial = j.Consistency == Serial || j.serialFor != nil
}

// combinesUpdates reports whether a node can receive the effects of one record from several tasks, and so in several commits. A temporal
// join emits each result once, from one version of its table.
func combinesUpdates(node Node) bool {
	isUpdating := func(in Input) bool { return !in.From.Info().AppendOnly }
	switch n := node.(type) {
	case *Join:
		return !n.isTemporal() && slices.ContainsFunc(n.Inputs, isUpdating)
	case *Aggregate:
		return slices.ContainsFunc(n.Inputs, isUpdating)
	}
	return false
}

// DescribeConsistency names the consistency of a finished plan, and the reason for it.
func (j *Job) DescribeConsistency() string {
	switch {
	case j.Consistency != "":
		return j.Consistency + ", as the file sets it"
	case j.Serial:
		return fmt.Sprintf("%s by default, because view %s joins or aggregates updating rows", Serial, j.serialFor.Name)
	}
	return Eventual + " by default, because no view joins or aggregates updating rows"
}
