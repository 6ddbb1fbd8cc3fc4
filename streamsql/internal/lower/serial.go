package lower

import (
	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// In serial mode, the only repartition topics are those directly after the tables, with one partition each. All connected views are then
// in one task, which commits only between records. A record has therefore reached all of them or none, and their tables publish nothing
// before the commit. The tasks that decode a table keep the order of their partitions, so the views have seen a prefix of each. The
// capture marks the transactions of a database, and the task of the views ends those prefixes only between two of them.

// inOneTask sends the changes of a table to the task of its views.
func (j *Job) inOneTask(t *plan.Table, s changes) changes {
	if !t.AppendOnly { // skipping a change would lose a retraction
		s = s.OnError(stream.Fail())
	}
	if t.IsRekeyed() { // its repartition by key has done that
		return s
	}
	name := t.Owner.Name + "-serial"
	if j.keepsTransactions(t) {
		graph.Of(j.top).KeepGeneratedNames(1) // each filter shares the number of the operator before it
		s = s.FilterRecord(isNeededForTransaction).Repartition(name, stream.Partitions(1))
		graph.Of(j.top).KeepGeneratedNames(1)
		s = s.Filter(change.HasEffect)
		j.top.AnyOrder(name)
	} else {
		s = s.Repartition(name, stream.Partitions(1))
	}
	j.declareName(t.Info(), name, t.RowSignature())
	if t.TimeColumn < 0 {
		graph.Of(j.top).DeclareUntimed(name)
	}
	return s
}

// keepsTransactions reports whether the task of a table's views waits for whole transactions of its database. A table with
// a watermark is ordered by event time instead.
func (j *Job) keepsTransactions(t *plan.Table) bool {
	return j.serial && t.Captured.IsSet() && t.TimeColumn < 0
}

// isNeededForTransaction also keeps an update that changes no declared column, if the views wait for it as the end of a part.
func isNeededForTransaction(r record) bool {
	mark := tablehooks.ParseMark(r.Headers.Get(tablehooks.TransactionHeader))
	return r.Value.HasEffect() || mark.HasOthers() && mark.EndsPart()
}

// withConsistency adds the mode to the signature of a view's store. Changes that are between the stores of one mode would have no place in
// the other.
func (j *Job) withConsistency(n *plan.Common, signature string) string {
	if j.serial && len(n.Inputs) > 0 {
		return signature + "; serial"
	}
	return signature
}
