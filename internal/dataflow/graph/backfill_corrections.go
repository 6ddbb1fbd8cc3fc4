package graph

import (
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
)

// CanCorrect reports whether the topic of a sink holds a table, so that only the last record of each key counts. Every sink of that topic
// must write the updates of a table without windows, under the table's keys and in the partitions that those determine.
func (p *Plan) CanCorrect(sink *Node) bool {
	return sink.Kind == Sink && sink.Topic != "" && !slices.ContainsFunc(p.sinksOf(sink.Topic), func(n *Node) bool {
		return n.CustomPartitioner != nil || n.Partitioner != sink.Partitioner || n.Partitioner.IsInner() || !n.ReceivesRows()
	})
}

// OtherWriter returns an operator that may write to a topic without being one of its sinks, or nil. A correction would delete its keys.
func (p *Plan) OtherWriter(topic string) *Node {
	for _, n := range p.Nodes {
		routes := n.Kind == Sink && n.Topic == ""
		if routes || deadLetterTopic([]*Node{n}) == topic {
			return n
		}
	}
	return nil
}

func (p *Plan) sinksOf(topic string) []*Node {
	return filter(p.Nodes, func(n *Node) bool { return n.Kind == Sink && n.Topic == topic })
}

// carriesRows reports whether the records of n are the updates of such a table. After an operator that omits some, such as a filter that
// selects alerts, the last record of a key depends on intermediate updates. The side run has other ones, and would delete valid records.
func (n *Node) carriesRows() bool {
	if n.FromUpdates {
		return !slices.ContainsFunc(n.InputStores(), func(table *Node) bool { return table.OpenTable == nil })
	}
	out := n.Properties().Output
	oneEach := out == Itself || out == OneEach
	return n.Kind == Stateless && oneEach && len(n.Parents) == 1 && n.Parents[0].carriesRows()
}

// RowFilter returns an operator that decides which rows of a table reach a sink or a copy of that table, or nil. Such an operator has no
// state: it takes a row that fails it now to have always failed, and sends no tombstone for it.
func (n *Node) RowFilter() *Node {
	if !n.IsSink() && !n.keepsLatest() {
		return nil
	}
	for _, updates := range filter(n.upstreamToStores(), func(up *Node) bool { return up.FromUpdates && up.carriesRows() }) {
		for _, up := range updates.upstreamToStores() {
			p := up.Properties()
			filters, joins := p.Input == OneTable && p.Output == AtMostOne, p.Input == BothTables
			if filters || joins {
				return up
			}
		}
	}
	return nil
}

// Corrects reports whether n is an existing sink that receives the differences between its topic and the results of the side run.
func (s *Selection) Corrects(n *Node) bool {
	return s.Existing[n.ID] && s.Filled[n.ID] && s.mayCorrect(n)
}

func (s *Selection) mayCorrect(n *Node) bool {
	return n.IsSink() && s.plan.CanCorrect(n) && (s.Options.CorrectSinks || s.plan.OtherWriter(n.Topic) == nil)
}

// ReceivesRows reports whether a sink receives all updates of a table without windows, so that its readers expect it to equal that table.
func (n *Node) ReceivesRows() bool { return n.IsSink() && n.Parents[0].carriesRows() }

// ViewTopics returns the topics of such sinks in a SQL job.
func (p *Plan) ViewTopics() (topics []string) {
	for _, n := range p.Nodes {
		if n.Kind == Sink && remedy.IsSQL(n.Where) && n.ReceivesRows() {
			topics = append(topics, n.Topic)
		}
	}
	return topics
}

// KeepsOldUpdates reports whether an existing sink has received what a filled store has published of its rows, and is not corrected.
func (s *Selection) KeepsOldUpdates(sink *Node) bool {
	return sink.IsSink() && !s.Filled[sink.ID] && slices.ContainsFunc(sink.upstreamToStores(), func(up *Node) bool {
		return slices.ContainsFunc(up.publishedStores(), func(store *Node) bool { return s.Filled[store.ID] })
	})
}

// publishedStores returns the stores whose rows n may emit: the tables of Updates, or the state of a processor.
func (n *Node) publishedStores() []*Node {
	switch {
	case n.FromUpdates:
		return n.InputStores()
	case n.IsProcessor() && n.Properties().State == UserState:
		return append([]*Node{n}, n.SharedStores...)
	}
	return n.SharedStores
}

// Corrected returns the sinks for which Corrects is true, by topic.
func (s *Selection) Corrected() map[string][]*Node {
	sinks := map[string][]*Node{}
	for _, n := range filter(s.plan.Nodes, s.Corrects) {
		sinks[n.Topic] = append(sinks[n.Topic], n)
	}
	return sinks
}

// HoldsTable reports whether n is a database sink whose target has exactly the rows of a table.
func (n *Node) HoldsTable() bool { return n.Kind == Database && n.Database.HoldsTable }

// ReplacesRows reports whether n is such a sink, new or existing, and gets the rows of the side run at the handover.
func (s *Selection) ReplacesRows(n *Node) bool { return s.Filled[n.ID] && n.HoldsTable() }

// ReplacedTables returns those sinks.
func (s *Selection) ReplacedTables() []*Node { return filter(s.plan.Nodes, s.ReplacesRows) }

// LeavesStale reports whether a sink follows a filled store, and receives nothing for the past.
func (s *Selection) LeavesStale(sink *Node) bool {
	return slices.ContainsFunc(s.Nodes(s.Filled), func(n *Node) bool { return slices.Contains(s.Unfilled(n), sink) })
}

// OnlyCorrects reports whether the side run does no more than make existing sinks equal to the stored tables. It then reads no source, and
// records in flight do not concern it: they reach the sinks after their tables.
func (s *Selection) OnlyCorrects() bool {
	return !slices.ContainsFunc(s.Nodes(s.Runs), func(n *Node) bool {
		isCorrected := s.Corrects(n) || s.ReplacesRows(n) && s.Existing[n.ID]
		isPure := (n.Kind == Stateless || n.Kind == Output) && !n.MakesCalls() && len(n.Globals) == 0
		return !isCorrected && !isPure && !s.Copied[n.ID]
	})
}

// CopiesOfTables returns the sinks for which such a side run is always possible.
func (p *Plan) CopiesOfTables() []*Node {
	return filter(p.Nodes, func(n *Node) bool {
		return n.IsSink() && p.selectWith([]*Node{n}, idSet(p.Nodes), BackfillOptions{}).OnlyCorrects()
	})
}
