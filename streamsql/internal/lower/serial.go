package lower

import (
	"github.com/weirstream/weir/internal/data/planhooks"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// In serial mode, the only repartition topics are those directly after the tables, with one partition each. All connected views are then
// in one task, which commits only between records. A record has therefore reached all of them or none, and their tables publish nothing
// before the commit. The tasks that decode a table keep the order of their partitions, so the views have seen a prefix of each.

// inOneTask sends the changes of a table to the task of its views.
func (j *Job) inOneTask(t *plan.Table, s changes) changes {
	if !t.AppendOnly { // skipping a change would lose a retraction
		s = s.OnError(stream.Fail())
	}
	if t.IsRekeyed() { // its repartition by key has done that
		return s
	}
	name := t.Owner.Name + "-serial"
	s = s.Repartition(name, stream.Partitions(1))
	j.declareName(t.Info(), name, t.RowSignature())
	if t.TimeColumn < 0 {
		planhooks.Untimed(j.top, name)
	}
	return s
}

// withConsistency adds the mode to the signature of a view's store. Changes that are between the stores of one mode would have no place in
// the other.
func (j *Job) withConsistency(n *plan.Common, signature string) string {
	if j.serial && len(n.Inputs) > 0 {
		return signature + "; serial"
	}
	return signature
}
