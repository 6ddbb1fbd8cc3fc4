// Package describe defines the JSON description that a job binary gives of its topology, and renders it as text,
// Mermaid or SVG.
package describe

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// Format is the version of the JSON description. It increases when older tools would misread the new format.
const Format = 1

// Topology describes the operators, state stores and topics of an application.
type Topology struct {
	Format      int    `json:"format"`
	App         string `json:"app"` // also the consumer group ID
	Guarantee   string `json:"guarantee"`
	Fingerprint string `json:"fingerprint"` // hash of the sub-topologies and their topics and stores
	Subs        []Sub  `json:"sub_topologies"`
	// Globals lists the global tables, which belong to no sub-topology.
	Globals []Operator `json:"global_tables,omitempty"`
	Topics  []Topic    `json:"topics"`
	// LateTopic is the internal topic that keeps late records as dead letters, if the application has one. It is not among Topics.
	LateTopic string `json:"late_topic,omitempty"`
	// Consistency has a sentence for each SQL file, which says whether it is serial or eventual, and why.
	Consistency []string `json:"consistency,omitempty"`
	// Warnings lists likely mistakes in a SQL file, each with its position.
	Warnings []string `json:"warnings,omitempty"`
	// Views lists the views of the SQL files.
	Views []View `json:"views,omitempty"`
}

// A Sub is a sub-topology.
type Sub struct {
	ID        int32      `json:"id"`
	Operators []Operator `json:"operators"` // parents before children
	// Ordered lists the IDs of the operators for which the order of the task's records matters.
	Ordered []int `json:"ordered,omitempty"`
}

// An Operator is one step of a topology.
type Operator struct {
	ID      int    `json:"id"`
	Kind    string `json:"kind"` // source, stateless, stateful, output, sink, repartition-sink, repartition-source, global-table or database
	Op      string `json:"op"`   // for example "map" or "count"
	Name    string `json:"name"`
	Renamed string `json:"renamed_to,omitempty"` // the name in the source code, if Name is an earlier one; see Declared
	Named   bool   `json:"named"`                // whether the user chose the name
	Where   string `json:"where"`                // file:line of the DSL call that added the operator
	Parents []int  `json:"parents,omitempty"`
	Globals []int  `json:"global_tables,omitempty"` // IDs of the global tables used for lookups
	Topic   string `json:"topic,omitempty"`         // topic that the operator reads or writes
	Store   *Store `json:"store,omitempty"`
	Saga    *Saga  `json:"saga,omitempty"`
	// Watermarks describes the watermark strategy of a source.
	Watermarks string `json:"watermarks,omitempty"`
	Errors     string `json:"errors,omitempty"`   // error policy; empty for the default, which is to fail
	LooksUp    bool   `json:"looks_up,omitempty"` // joins with a table of its sub-topology
	// LateRecords says where the late records of a store go, if it can drop any.
	LateRecords string `json:"late_records,omitempty"`
	// Rekeyed marks a sink whose keys have changed since the last topic, so that every task writes to every partition.
	Rekeyed bool `json:"rekeyed,omitempty"`
	// Feedback marks the source of a repartition topic that leads back to its own writer, and is therefore never ordered.
	Feedback bool `json:"feedback,omitempty"`
	// AnyOrder marks the source of a repartition topic whose order the job has given up, there or upstream.
	AnyOrder bool `json:"any_order,omitempty"`
	// CombinesFor names the store whose partial aggregates a repartition sink sends. NotCombined says why one that feeds an aggregation
	// sends none.
	CombinesFor string `json:"combines_for,omitempty"`
	NotCombined string `json:"not_combined,omitempty"`
	// Timing is set for stores and for both ends of topics that carry a watermark.
	Timing *Timing `json:"timing,omitempty"`
	// Signature says how the data of a store or repartition topic is computed, if the topology declares that.
	Signature string `json:"signature,omitempty"`
	// Properties says what the operator does. It is zero in an outline, and for an operator that Restrict has hidden.
	Properties graph.Properties `json:"properties,omitzero"`
}

// Declared returns the operator's name in the source code, which users see. Stored data keeps Name.
func (o Operator) Declared() string { return cmp.Or(o.Renamed, o.Name) }

// Store describes the state store of an operator.
type Store struct {
	Name      string `json:"name"`
	Kind      string `json:"kind"` // key-value, window or session
	Window    string `json:"window,omitempty"`
	TTL       int64  `json:"ttl_ms,omitempty"`
	Key       string `json:"key"`
	Value     string `json:"value"`
	Changelog string `json:"changelog"`

	RejectsQueries bool     `json:"rejects_queries,omitempty"`
	Variables      []string `json:"variables,omitempty"` // the state variables of a processor that queries can read
}

// Topic describes a topic that the application reads or writes.
type Topic struct {
	Name  string   `json:"name"`
	Roles []string `json:"roles"` // source, sink, repartition, changelog, dead-letter, global-table, database-log or pattern
	Key   string   `json:"key,omitempty"`
	Value string   `json:"value,omitempty"`
	// Takes describes the expected record format of an input topic, for tools that produce to it.
	Takes *InputFormat `json:"takes,omitempty"`
	// Columns is set if the serde of an output topic declares them.
	Columns *Columns `json:"columns,omitempty"`
	// Partitions is the partition count set in the topology. It is 0 if the count comes from the existing topic or from
	// the inputs of the sub-topology that writes it.
	Partitions int32 `json:"partitions,omitempty"`
}

// The roles of topics.
const (
	Source      = "source"
	Sink        = "sink"
	Repartition = "repartition"
	Changelog   = "changelog"
	DeadLetter  = "dead-letter"
	GlobalTable = "global-table"
	DatabaseLog = "database-log"
	Pattern     = "pattern" // the name is a topic pattern
)

// InternalRoles lists the roles of internal topics, which the application creates itself.
var InternalRoles = []string{Repartition, Changelog, DatabaseLog}

// DeadLetterTopics lists the topics of dead-letter policies, followed by LateTopic.
func (t *Topology) DeadLetterTopics() []string {
	if t.LateTopic == "" {
		return t.With(DeadLetter)
	}
	return append(t.With(DeadLetter), t.LateTopic)
}

// Internal reports whether t is an internal topic, created and used only by the application.
func (t Topic) Internal() bool {
	return slices.ContainsFunc(InternalRoles, t.Is)
}

// Is reports whether the topic has a role.
func (t Topic) Is(role string) bool { return slices.Contains(t.Roles, role) }

// Topic returns the topic of that name.
func (t *Topology) Topic(name string) (Topic, bool) {
	i := slices.IndexFunc(t.Topics, func(t Topic) bool { return t.Name == name })
	if i < 0 {
		return Topic{}, false
	}
	return t.Topics[i], true
}

// With lists the names of the topics that have one of the roles.
func (t *Topology) With(roles ...string) (names []string) {
	for _, topic := range t.Topics {
		if slices.ContainsFunc(roles, topic.Is) {
			names = append(names, topic.Name)
		}
	}
	return names
}

// ServesEdits reports whether a topic carries the edits of a table or their conflicts. The job creates such topics itself.
func (t *Topology) ServesEdits(topic string) bool {
	return slices.ContainsFunc(t.Subs, func(s Sub) bool {
		return slices.ContainsFunc(s.Operators, func(o Operator) bool {
			return o.Topic == topic && o.Properties.Input == graph.TableEdits
		})
	})
}

// Language returns SQL if the whole topology is in SQL.
func (t *Topology) Language() (l remedy.Language) {
	for _, s := range t.Subs {
		for _, o := range s.Operators {
			if l = remedy.LanguageAt(o.Where); l != remedy.SQL {
				return l
			}
		}
	}
	return l
}

// database is the Kind of database sinks.
const database = "database"

// Databases returns a display name for each database sink.
func (t *Topology) Databases() []string {
	var list []string
	for _, s := range t.Subs {
		for _, o := range s.Operators {
			if o.Kind == database {
				list = append(list, "database of "+o.Name)
			}
		}
	}
	return list
}

var kinds = map[graph.Kind]string{
	graph.Source: "source", graph.Stateless: "stateless", graph.Stateful: "stateful", graph.Output: "output", graph.Sink: "sink",
	graph.RepartitionSink: "repartition-sink", graph.RepartitionSource: "repartition-source", graph.Global: GlobalTable,
	graph.Database: database,
}

// Of returns the description of a plan. No method of Topology may mention a plan or a node: every package that uses
// Topology would then recompile the generic code reachable from plans, including Pebble's.
func Of(p *graph.Plan, guarantee string) *Topology {
	t := &Topology{Format: Format, App: p.App, Guarantee: guarantee, Fingerprint: p.Fingerprint(), Warnings: p.SQL.Warnings()}
	t.LateTopic, t.Views = p.LateTopic(), viewsOf(p)
	for _, f := range p.SQL {
		t.Consistency = append(t.Consistency, "the consistency of "+f.Name+" is "+f.Consistency)
	}
	for _, s := range p.Subs {
		t.Subs = append(t.Subs, Sub{ID: s.ID, Ordered: orderDependents(p, s)})
	}
	for _, n := range p.Nodes {
		if n.Kind == graph.Omitted {
			continue
		}
		if n.Kind == graph.Global {
			t.Globals = append(t.Globals, operator(t, p, n))
			continue
		}
		sub := &t.Subs[p.SubOf(n).ID]
		sub.Operators = append(sub.Operators, operator(t, p, n))
	}
	return t
}

// operator describes a node and adds its topics to t.
func operator(t *Topology, p *graph.Plan, n *graph.Node) Operator {
	o := Operator{
		ID: n.ID, Kind: kinds[n.Kind], Op: n.Op.Name, Name: n.Name, Named: n.Named, Where: n.Where, Errors: policy(n.Policy),
		LooksUp: n.LooksUp(), Timing: timing(p, n), Saga: sagaOf(n.Saga), Signature: n.Signature, Properties: n.Properties(),
		Rekeyed: n.Kind == graph.Sink && n.NeedsRepartition(), Feedback: n.Feedback, AnyOrder: n.OrderWaived,
		CombinesFor: combinesFor(p, n), NotCombined: n.NotCombined, LateRecords: p.LateDestination(n),
	}
	if n.Declared() != n.Name {
		o.Renamed = n.Declared()
	}
	for _, parent := range n.Parents {
		o.Parents = append(o.Parents, parent.ID)
	}
	for _, g := range n.Globals {
		o.Globals = append(o.Globals, g.ID)
	}
	switch n.Kind {
	case graph.Source, graph.Sink, graph.Global:
		if n.Pattern != nil {
			o.Topic = n.Pattern.Text
			t.Add(Topic{Name: o.Topic, Key: n.Key, Value: n.Value}, Pattern)
			break
		}
		if o.Topic = n.Topic; n.Topic != "" { // a routing sink chooses its topics at run time
			t.Add(Topic{Name: n.Topic, Key: n.Key, Value: n.Value}, kinds[n.Kind])
		}
	case graph.RepartitionSink, graph.RepartitionSource:
		o.Topic = p.RepartitionTopic(n)
		t.Add(Topic{Name: o.Topic, Key: n.Key, Value: n.Value, Partitions: n.Partitions}, Repartition)
	case graph.Database:
		o.Topic = p.ChangelogTopic(n)
		t.Add(Topic{Name: o.Topic, Key: n.Key, Value: n.Value}, DatabaseLog)
	case graph.Stateful:
		if n.Store != nil {
			o.Store = storeOf(t, p, n)
		}
	}
	if n.Kind == graph.Source {
		o.Watermarks = n.Reader.Strategy.String()
	}
	if n.Policy != nil && n.Policy.Action == flow.DeadLetter {
		t.Add(Topic{Name: n.Policy.Topic}, DeadLetter)
	}
	return o
}

func storeOf(t *Topology, p *graph.Plan, n *graph.Node) *Store {
	s := &Store{
		Name: n.Name, Kind: n.Store.Kind, Window: n.Window, TTL: n.Store.TTL, Key: n.Store.Key, Value: n.Store.Value,
		Changelog: p.ChangelogTopic(n), RejectsQueries: n.RejectsQueries(), Variables: slices.Sorted(maps.Keys(n.Pieces)),
	}
	t.Add(Topic{Name: s.Changelog, Key: s.Key, Value: s.Value}, Changelog)
	return s
}

// Add records that the topic has the given role.
func (t *Topology) Add(topic Topic, role string) {
	i := slices.IndexFunc(t.Topics, func(o Topic) bool { return o.Name == topic.Name })
	if i < 0 {
		t.Topics, i = append(t.Topics, topic), len(t.Topics)
	}
	at := &t.Topics[i]
	if !at.Is(role) {
		at.Roles = append(at.Roles, role)
	}
	if at.Key == "" {
		at.Key, at.Value = topic.Key, topic.Value
	}
}

// policy describes an error policy. It returns "" for the default policy.
func policy(p *flow.Policy) string {
	if p == nil {
		return ""
	}
	text := ""
	switch p.Action {
	case flow.Skip:
		text = "skip"
	case flow.DeadLetter:
		text = "dead letters to " + p.Topic
	}
	if p.Retry == 0 {
		return text
	}
	if text == "" {
		text = "fail"
	}
	return fmt.Sprintf("retry %d times, then %s", p.Retry, text)
}
