package graph

import (
	"reflect"
	"slices"
)

// An editable table has one more source, which reads the edits, and a sink for the edits that it rejects. The engine creates both
// topics. The source has as many partitions as the table has tasks, and never counts for event time.

// An Editor lets tools write the values of an editable table.
type Editor struct {
	Value      reflect.Type                      // nil if its JSON form does not follow from its fields
	ParseValue func(text string) ([]byte, error) // returns the store encoding
}

// AddEdits makes a table editable, and returns its new source and sink. The generated names of other nodes do not shift.
func (g *Graph) AddEdits(table *Node, e *Editor) (source, conflicts *Node) {
	source = g.Add(Source, opEdits, "")
	source.InnerKey = table.Parents[0].InnerKey
	conflicts = g.Add(Sink, opConflicts, "", source)
	table.Parents, table.Editor = append(table.Parents, source), e
	g.redeclared += 2
	return source, conflicts
}

// EditsTopic returns the name of the topic from which an editable table reads its edits.
func (p *Plan) EditsTopic(table *Node) string { return p.App + "-" + table.Name + "-edits" }

// ConflictsTopic returns the name of the topic to which an editable table writes the edits that it has not applied.
func (p *Plan) ConflictsTopic(table *Node) string {
	return p.App + "-" + table.Name + "-edit-conflicts"
}

// EditTopics lists the topics of all editable tables.
func (p *Plan) EditTopics() (names []string) {
	for _, n := range filter(p.Nodes, (*Node).ServesEdits) {
		names = append(names, n.Topic)
	}
	return names
}

// nameEditTopics completes the nodes of AddEdits, once the application ID and the tables' stored names are known.
func (p *Plan) nameEditTopics() {
	for _, table := range filter(p.Nodes, func(n *Node) bool { return n.Editor != nil }) {
		source := table.Parents[slices.IndexFunc(table.Parents, (*Node).ServesEdits)]
		conflicts := p.Nodes[source.ID+1]
		source.Topic, conflicts.Topic = p.EditsTopic(table), p.ConflictsTopic(table)
		source.Name, source.Named, conflicts.Name, conflicts.Named = source.Topic, true, conflicts.Topic, true
		input := table
		for len(input.Parents) > 0 {
			input = input.Parents[0]
		}
		source.Partitioner, source.CustomPartitioner = input.Partitioner, input.CustomPartitioner
	}
}

// dataSources returns the sources of a sub-topology other than those of edits.
func (s *Sub) dataSources() []*Node {
	return filter(s.Sources, func(n *Node) bool { return !n.ServesEdits() })
}
