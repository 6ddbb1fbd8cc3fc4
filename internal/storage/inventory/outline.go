package inventory

import (
	"cmp"
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/topicname"
)

// An Outline holds what the next release must know of a topology to drain it, to save its state and to tell what is new.
type Outline struct {
	Subs []SubOutline `json:"sub_topologies"` // by ID
	// Sinks holds the revision of each sink's last backfill, or 0, by SinkKey.
	Sinks map[string]int `json:"sinks,omitempty"`
	// Timing holds graph.Plan.Timing by TimingKey.
	Timing map[string]string `json:"timing,omitempty"`
	// Bounds holds the watermark bound of each source topic, in ms.
	Bounds map[string]int64 `json:"bounds,omitempty"`
}

// A SubOutline lists the topics of one sub-topology.
type SubOutline struct {
	Inputs       []string `json:"inputs"`
	Changelogs   []string `json:"changelogs,omitempty"`
	Repartitions []string `json:"repartitions,omitempty"` // those that it writes
	Sinks        []string `json:"sinks,omitempty"`        // see SinkKey
}

// OutlineOf returns the outline of a plan whose patterns are expanded.
func OutlineOf(p *graph.Plan) *Outline {
	o := &Outline{}
	for _, s := range p.Subs {
		sub := SubOutline{Inputs: SourceTopics(p, s)}
		for _, n := range s.Stores {
			sub.Changelogs = append(sub.Changelogs, p.ChangelogTopic(n))
		}
		for _, n := range s.Repartitions {
			sub.Repartitions = append(sub.Repartitions, p.RepartitionTopic(n))
		}
		o.Subs = append(o.Subs, sub)
	}
	for _, n := range p.Nodes {
		if key := TimingKey(n); key != "" {
			put(&o.Timing, key, p.Timing(n))
		}
		if n.Kind == graph.Source {
			put(&o.Bounds, n.Topic, n.Reader.Strategy.BoundMs())
		}
		if n.IsSink() {
			put(&o.Sinks, SinkKey(n), n.Backfill.Revision)
			sub := &o.Subs[p.SubOf(n).ID]
			sub.Sinks = append(sub.Sinks, SinkKey(n))
		}
	}
	return o
}

// TimingKey identifies a source, store or repartition sink across releases. It is empty for other nodes.
func TimingKey(n *graph.Node) string {
	switch n.Kind {
	case graph.Source:
		return "topic " + n.Topic
	case graph.Stateful, graph.RepartitionSink:
		return n.Name
	}
	return ""
}

// SinkKey identifies a sink across releases: by its topic, or by a key that no topic can have. All uses of Route count as one sink.
func SinkKey(n *graph.Node) string {
	if n.Kind == graph.Database {
		return "into " + n.Name
	}
	return cmp.Or(n.Topic, "(route)")
}

// Sink returns the revision of a sink, and whether the topology has it. o may be nil.
func (o *Outline) Sink(key string) (revision int, ok bool) {
	if o != nil {
		revision, ok = o.Sinks[key]
	}
	return revision, ok
}

// BoundOf returns the watermark bound with which a source was read, or its present one if that is unknown. o may be nil.
func (o *Outline) BoundOf(source *graph.Node) int64 {
	if o != nil {
		if ms, ok := o.Bounds[source.Topic]; ok {
			return ms
		}
	}
	return source.Reader.Strategy.BoundMs()
}

// Continuing raises the revisions of the sinks to those of an earlier outline, which may be nil, and returns o.
func (o *Outline) Continuing(earlier *Outline) *Outline {
	for key, declared := range o.Sinks {
		stored, _ := earlier.Sink(key)
		o.Sinks[key] = max(declared, stored)
	}
	return o
}

// Reads reports whether a topic is an input. o may be nil.
func (o *Outline) Reads(topic string) bool {
	return o != nil && slices.ContainsFunc(o.Subs, func(sub SubOutline) bool { return slices.Contains(sub.Inputs, topic) })
}

// InputsOf returns the topics that the task of a changelog reads, or nil if they are unknown. o may be nil.
func (o *Outline) InputsOf(changelog string) []string {
	if o != nil {
		for _, sub := range o.Subs {
			if slices.Contains(sub.Changelogs, changelog) {
				return sub.Inputs
			}
		}
	}
	return nil
}

// SinkTopics lists the topics of the sinks.
func (o *Outline) SinkTopics() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(o.Sinks)), func(key string) bool { return !topicname.IsValid(key) })
}

// FeedsAnyOf reports whether the records of a topic can reach a store or sink that another outline has too. If o is nil, they may.
func (o *Outline) FeedsAnyOf(topic string, other *Outline) bool {
	if o == nil {
		return true
	}
	isShared := func(name string) bool {
		_, isSink := other.Sink(name)
		return isSink || other.InputsOf(name) != nil
	}
	seen := make([]bool, len(o.Subs))
	for queue := []string{topic}; len(queue) > 0; queue = queue[1:] {
		for i, sub := range o.Subs {
			if seen[i] || !slices.Contains(sub.Inputs, queue[0]) {
				continue
			}
			if slices.ContainsFunc(slices.Concat(sub.Changelogs, sub.Sinks), isShared) {
				return true
			}
			seen[i], queue = true, append(queue, sub.Repartitions...)
		}
	}
	return false
}

// RefillRemedy says how to give the database table of a view all its rows. o may be nil.
func (o *Outline) RefillRemedy(sink *graph.Node) remedy.Remedy {
	if !sink.HoldsTable() {
		return remedy.NewTable.With()
	}
	revision, _ := o.Sink(SinkKey(sink))
	return remedy.Backfill.With(remedy.BackfillCall.With(sink.Declared(), max(revision, sink.Backfill.Revision)+1))
}
