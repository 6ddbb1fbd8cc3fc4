package releasecheck

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// CurrentRowsRemedy says how to let old records look up the present rows of some tables. It is empty for SQL, which has no such option.
func CurrentRowsRemedy(tables []*graph.Node) []remedy.Remedy {
	if len(tables) == 0 || remedy.IsSQL(tables[0].Where) {
		return nil
	}
	var options remedy.All
	for _, table := range tables {
		options = append(options, remedy.CurrentRowsOption.With(table.Declared()))
	}
	return []remedy.Remedy{remedy.CurrentRows.With(options)}
}

// neededOptions returns the options that checkReplayable would ask of a backfill.
func (c *comparer) neededOptions(s *graph.Selection) []remedy.Remedy {
	runs := s.Nodes(s.Runs)
	globals := slices.DeleteFunc(slices.Clone(c.plan.Globals), func(table *graph.Node) bool {
		return !slices.ContainsFunc(runs, func(n *graph.Node) bool { return slices.Contains(n.Globals, table) })
	})
	options := CurrentRowsRemedy(globals)
	if slices.ContainsFunc(runs, func(n *graph.Node) bool { return n.Properties().Calls == graph.AsyncCalls }) {
		options = append(options, remedy.RepeatCalls.With().For("to repeat the external calls for all old records"))
	}
	return options
}

// checkReplayable refuses an operator that would not give its earlier results again, unless the release accepts other ones.
func (c *comparer) checkReplayable(n *graph.Node) {
	s := c.Backfill
	refuse := func(obstacle string, remedies ...remedy.Remedy) {
		isTable := func(to *graph.Node) bool { return to.OpenTable != nil && s.Existing[to.ID] }
		if slices.ContainsFunc(s.Unfilled(n), isTable) {
			remedies = append(remedies, remedy.Otherf("derive the new results from a deployed table downstream of it"))
		}
		remedies = append(remedies, NoBackfillRemedy)
		c.refuseBackfill("%s %s, so it cannot process old records as it did or would have done when they were new",
			c.SubjectOf(n), obstacle).Advise(remedies...)
	}
	switch globals := slices.DeleteFunc(slices.Clone(n.Globals), s.UsesCurrentRows); {
	case n.DependsOnPastClock():
		refuse("has wall-clock timers")
	case n.Properties().Calls == graph.DurableCalls: // the deployed release has queued records that the side run would count too
		refuse("makes external calls from a queue")
	case n.MakesCalls() && !s.Options.RepeatCalls:
		refuse("makes external calls", remedy.RepeatCalls.With().For("to make them again for all old records"))
	case len(globals) > 0:
		refuse("reads a global table, whose past is not kept", CurrentRowsRemedy(globals)...)
	}
}

// PastToNewSink is the alternative to a correction.
var PastToNewSink = remedy.NewSink.With("the past to a new sink")

const correctable = "it corrects only a sink that receives all Updates of a table without windows, with the table's keys and a built-in " +
	"partitioner"

// checkDeclaredSinks refuses a declaration that asks for the past of an existing sink, if that cannot be given.
func (c *comparer) checkDeclaredSinks(declared *graph.Node) {
	s, call := c.Backfill, declared.Backfill
	isExistingSink := declared.IsSink() && s.Existing[declared.ID]
	switch unfilled := slices.DeleteFunc(s.Unfilled(declared), func(n *graph.Node) bool { return !n.IsSink() }); {
	case s.ReplacesRows(declared):
	case isExistingSink && !s.Corrects(declared):
		c.refuseBackfill("the deployed release already writes %s, which would receive its results twice",
			c.SubjectOf(declared)).Advise(PastToNewSink, remedy.Otherf("remove the call at %s", call.Where))
	case call.CorrectSinks && declared.Signature == "" && len(s.Corrected()) == 0 && len(unfilled) > 0: // generated code always asks
		c.refuseBackfill("CorrectSinks cannot correct %s: %s", c.SubjectOf(unfilled[0]), correctable).
			Advise(remedy.Sequence.With(remedy.Otherf("remove CorrectSinks at %s", call.Where), PastToNewSink))
	}
}

// checkStaleRows refuses to fill a store if an existing sink of its rows cannot be corrected. compareTableSinks judges those of SQL, and
// package backfill the topics that hold rows only because they are compacted.
func (c *comparer) checkStaleRows() {
	for _, sink := range c.plan.Nodes {
		holdsRows := sink.ReceivesRows() || sink.Kind == graph.Database && sink.Database.Upserts
		if !holdsRows || remedy.IsSQL(sink.Where) || !c.Backfill.KeepsOldUpdates(sink) {
			continue
		}
		obstacle := "it is a database sink, has a custom partitioner, or shares its topic with other records of the job"
		if writer := c.plan.OtherWriter(sink.Topic); writer != nil && sink.Kind == graph.Sink {
			obstacle = fmt.Sprintf("the %s at %s may write to any key of its topic", writer.Op, writer.Where)
		}
		c.refuseBackfill("%s would keep the old rows, and cannot be corrected, because %s", c.SubjectOf(sink), obstacle).Advise(PastToNewSink)
	}
}

// checkOtherWriters refuses to correct a topic that may have keys which the side run does not compute.
func (c *comparer) checkOtherWriters(sink *graph.Node) {
	if writer := c.plan.OtherWriter(sink.Topic); writer != nil {
		c.refuseBackfill("the %s at %s may also write records or dead letters to topic %s, and a correction would delete their keys: "+
			"CorrectSinks deletes the keys that the backfill does not compute",
			writer.Op, writer.Where, sink.Topic).
			Advise(PastToNewSink, remedy.Otherf("make that operator name its topics, with To or DeadLetter, and not this one"))
	}
}
