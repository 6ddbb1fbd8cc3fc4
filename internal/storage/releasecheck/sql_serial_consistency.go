package releasecheck

import (
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// In a SQL file with serial consistency, the whole rows of each table pass one repartition topic, and connected views share a task. An edit
// can therefore affect tables and views that it would leave alone under eventual consistency.

func (all *statements) isSerial(n *graph.Node) bool {
	s := all.of(n)
	return s != nil && s.Serial
}

// drainSerialTable accepts other columns in the topic of a table once that is drained. The stores of its views have their own signatures.
func (c *comparer) drainSerialTable(topic *Change) {
	c.excludeDeployed(topic, "%s has other columns", topic.subject())
	topic.MustDrain = true
	if c.facts.Unprocessed[topic.Stored] && !c.BackfillDrains() {
		topic.refuse("%s has unprocessed rows with other columns", topic.subject())
	} else {
		topic.note("must be drained")
	}
}

// needNewNames lists the views that change their consistency while rows wait for the watermark. checkContinuity would refuse to fill them.
func (r *sqlRefusal) needNewNames() (titles []string) {
	waits := func(n *graph.Node) bool { return n.ResumesFromWatermark() && r.wasInUse(r.changeOf(n)) }
	for _, s := range r.statements.list {
		if s.Serial != s.deployed.Serial && slices.ContainsFunc(s.stores, waits) {
			titles = append(titles, s.title())
		}
	}
	return titles
}

// keepConsistency returns the setting that keeps the deployed consistency, if this file has another. The default depends on the views and
// on the version of Weir, so the file may have no edit to revert.
func (r *sqlRefusal) keepConsistency() []remedy.Remedy {
	for _, s := range r.refused {
		if s.isRemoved() || s.Serial == s.deployed.Serial || !slices.ContainsFunc(r.parts[s], r.wasInUse) {
			continue
		}
		deployed := "eventual"
		if s.deployed.Serial {
			deployed = "serial"
		}
		return []remedy.Remedy{remedy.Otherf("write SET consistency = '%s'; in the file", deployed).For("to keep the deployed consistency")}
	}
	return nil
}
