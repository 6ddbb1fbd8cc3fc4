package describe

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// Timing describes an operator's part in event time. Durations are in milliseconds.
type Timing struct {
	// Stage is 0 unless the sub-topology reads a feedback topic. A stage's watermark ignores the inputs of later stages.
	Stage int `json:"stage,omitempty"`
	// Delay is how far the operator's input watermark trails the task's, because of upstream windows and joins.
	Delay int64 `json:"delay_ms,omitempty"`
	Grace int64 `json:"grace_ms,omitempty"`
	// NoTimers is set for a derived or signed processor whose results follow only from records.
	NoTimers bool `json:"no_timers,omitempty"`
	// WallTimers is set for a processor with wall-clock timers that a record can cancel.
	WallTimers bool `json:"wall_timers,omitempty"`

	// These fields apply to operators that read a topic.
	LookupOnly bool  `json:"lookup_only,omitempty"` // only feeds lookup tables, and is excluded from the watermark
	NeverIdle  bool  `json:"never_idle,omitempty"`  // a feedback topic that is waited for even while its writers are idle
	Bound      int64 `json:"bound_ms,omitempty"`
	Idle       int64 `json:"idle_ms,omitempty"`
	Advances   bool  `json:"advance_when_idle,omitempty"`
	MaxAhead   int64 `json:"max_ahead_ms,omitempty"`
}

// timing returns nil for an operator that neither reads nor forwards a watermark, and has no store.
func timing(p *graph.Plan, n *graph.Node) *Timing {
	if n.Kind != graph.Source && n.Kind != graph.RepartitionSource && n.Kind != graph.RepartitionSink && n.Kind != graph.Stateful {
		return nil
	}
	sub := p.SubOf(n)
	t := &Timing{Stage: sub.Stages[n.ID], Delay: sub.Delays[n.ID], Grace: n.Grace, LookupOnly: n.LookupOnly, NeverIdle: n.Loops}
	t.NoTimers = (n.Derived || n.Signature != "") && n.IsProcessor() && len(n.Timers) == 0 && !n.AnyKey
	t.WallTimers = n.HasTimeouts()
	if n.Kind == graph.Source {
		s := n.Reader.Strategy
		t.Bound, t.Idle, t.Advances, t.MaxAhead = s.BoundMs(), s.IdleMs(), s.Advances(), s.MaxAheadMs()
	}
	return t
}

// Readers returns the operators through which a sub-topology reads topics.
func (s Sub) Readers() (list []Operator) {
	for _, o := range s.Operators {
		if o.reads() {
			list = append(list, o)
		}
	}
	return list
}

// IsLookupOnly reports whether the operator reads a topic that is excluded from the watermark.
func (o Operator) IsLookupOnly() bool { return o.Timing != nil && o.Timing.LookupOnly }

// Reads reports whether the operator reads the named topic, directly or by pattern.
func (t *Topology) Reads(o Operator, topic string) bool {
	if declared, _ := t.Topic(o.Topic); !declared.Is(Pattern) {
		return o.Topic == topic
	}
	pattern, err := graph.NewPattern(o.Topic)
	return err == nil && pattern.Matches(topic)
}

// HasInput reports whether any sub-topology reads the named topic.
func (t *Topology) HasInput(topic string) bool {
	return slices.ContainsFunc(t.Subs, func(s Sub) bool {
		return slices.ContainsFunc(s.Readers(), func(o Operator) bool { return t.Reads(o, topic) })
	})
}
