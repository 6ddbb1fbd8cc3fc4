package inventory

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/store"
)

// Of returns the inventory entries that a plan requires, by topic name. tasks holds the task count of each
// sub-topology.
func Of(p *graph.Plan, tasks []int32) map[string]Topic {
	topics := map[string]Topic{}
	for i, s := range p.Subs {
		for _, n := range s.Stores {
			t := Topic{
				Format: store.Format, Role: Changelog, Store: n.Name, Kind: n.Store.Kind, Window: n.Store.Window, Key: n.Store.Key,
				Value: n.Store.Value, Partitions: tasks[i], Grace: n.Grace, Stamp: StampOf(n), Revision: n.Backfill.Revision,
			}
			for name, piece := range n.Store.Pieces {
				put(&t.Pieces, name, Piece{Kind: piece.Kind, Encoding: piece.Encoding})
			}
			topics[p.ChangelogTopic(n)] = t.withTypes(n)
		}
		for _, n := range s.Databases {
			topics[p.ChangelogTopic(n)] = Topic{Format: store.Format, Role: DatabaseLog, Store: n.Name, Key: n.Key, Value: n.Value}.withTypes(n)
		}
		for _, n := range s.Repartitions {
			t := Topic{Format: store.Format, Role: Repartition, Key: n.Key, Value: n.Value, From: SourceTopics(p, s), Partials: partialsOf(p, n)}
			if !p.ReadsPattern(s) {
				t.Writers = tasks[i]
			}
			t.Placed, t.Hash = placementOf(n)
			topics[p.RepartitionTopic(n)] = t.withTypes(n)
		}
	}
	return topics
}

// New returns the inventory of a topology that has committed offsets for all its inputs. ids holds the topic IDs.
func New(p *graph.Plan, tasks []int32, ids map[string]string) *Inventory {
	topics := Of(p, tasks)
	MarkReductions(p, topics, func(*graph.Reduction) bool { return true })
	return FromTopics(p, topics, ids)
}

// FromTopics is like New for the given entries, which it modifies.
func FromTopics(p *graph.Plan, topics map[string]Topic, ids map[string]string) *Inventory {
	for name, t := range topics {
		t.ID, t.Unused, t.Missed = ids[name], nil, nil
		topics[name] = t
	}
	return &Inventory{
		Layout: layout, Topics: topics, Inputs: restoredInputs(p), Structure: StructureOf(p), Aliases: AliasesOf(p), Outline: OutlineOf(p),
		Statements: DefinitionsOf(p), DeadLetters: p.DeadLetterTopics(),
	}
}

// withTypes adds the signature and shapes of a node. Shapes without fields say no more than the encodings do.
func (t Topic) withTypes(n *graph.Node) Topic {
	for _, typ := range n.Types {
		if !typ.Key {
			put(&t.Shapes, typ.Part, typ.Shape)
		} else if len(typ.Shape.Fields) > 0 {
			put(&t.KeyShapes, typ.Part, typ.Shape)
		}
	}
	t.Signature = SignatureOf(n)
	t.ExactShapes = len(t.Shapes)+len(t.KeyShapes) > 0
	return t
}

// NodesOf returns the operator that writes each internal topic.
func NodesOf(p *graph.Plan) map[string]*graph.Node {
	nodes := map[string]*graph.Node{}
	for _, s := range p.Subs {
		for _, n := range slices.Concat(s.Stores, s.Databases) {
			nodes[p.ChangelogTopic(n)] = n
		}
		for _, n := range s.Repartitions {
			nodes[p.RepartitionTopic(n)] = n
		}
	}
	return nodes
}

// SourceTopics lists the topics that a sub-topology reads.
func SourceTopics(p *graph.Plan, s *graph.Sub) (names []string) {
	for _, n := range s.Sources {
		names = append(names, p.TopicOf(n))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// InputsOf lists the topics that a topology reads.
func InputsOf(p *graph.Plan) []string {
	inputs := []string{}
	for _, s := range p.Subs {
		inputs = append(inputs, SourceTopics(p, s)...)
	}
	slices.Sort(inputs)
	return inputs
}

// restoredInputs lists the topics for which a restore commits offsets. It deletes those of editable tables instead.
func restoredInputs(p *graph.Plan) []string {
	return slices.DeleteFunc(InputsOf(p), func(topic string) bool { return slices.Contains(p.EditTopics(), topic) })
}

// StructureOf returns a hash of what the members of a group must agree on: the inputs and stores of each sub-topology.
// It leaves out topics that match a pattern, which instances agree on while they run.
func StructureOf(p *graph.Plan) string {
	var lines []string
	for _, s := range p.Subs {
		for _, n := range s.Sources {
			if !n.Matched {
				lines = append(lines, fmt.Sprintln(s.ID, "reads", p.TopicOf(n)))
			}
		}
		for _, n := range s.Stores {
			lines = append(lines, fmt.Sprintln(s.ID, "stores", n.Name))
		}
	}
	slices.Sort(lines)
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, lines)))
}

// AliasesOf lists the field aliases of all stored values, on which the members of a group must agree too. It is never empty.
func AliasesOf(p *graph.Plan) string {
	var list []string
	for _, n := range NodesOf(p) {
		for _, typ := range n.Types {
			for _, alias := range typ.Shape.Aliases() {
				list = append(list, DropEntry(n.Name, shape.Join(typ.Part, alias)))
			}
		}
	}
	slices.Sort(list)
	return cmp.Or(strings.Join(list, " "), "none")
}

// DefinitionsOf returns the value of Inventory.Statements.
func DefinitionsOf(p *graph.Plan) (definitions map[string]graph.Definition) {
	for _, s := range p.SQL.Statements() {
		put(&definitions, s.StoredName, s.Definition)
	}
	return definitions
}

// DropEntry names a store, or one of its fields, in the form of graph.Plan.Dropped.
func DropEntry(name, field string) string { return strings.TrimSuffix(name+":"+field, ":") }

func partialsOf(p *graph.Plan, sink *graph.Node) *Partials {
	partials := &Partials{}
	for _, store := range p.Mergers(sink.Twin) {
		partials.Merged = append(partials.Merged, store.PartialDefinition())
	}
	if slices.Sort(partials.Merged); sink.Combined != nil {
		partials.Written = []string{p.Nodes[sink.Combined.Node].PartialDefinition()}
	}
	return partials
}

func put[V any](m *map[string]V, key string, value V) {
	if *m == nil {
		*m = map[string]V{}
	}
	(*m)[key] = value
}
