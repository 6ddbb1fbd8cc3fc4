package describe

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/sagadef"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/watermark"
)

// Saga describes the saga that a processor coordinates.
type Saga struct {
	Replies string   `json:"replies"`         // the reply topic
	Steps   []string `json:"steps"`           // their IDs, in order
	Pivot   string   `json:"pivot,omitempty"` // the ID of the pivot

	// Set by Topology.Sagas.
	Name     string `json:"-"` // as declared
	Inferred bool   `json:"-"` // the job's version of Weir declares no sagas, so Steps and Pivot are not known
}

func sagaOf(d *sagadef.Definition) *Saga {
	if d == nil {
		return nil
	}
	s := &Saga{Replies: d.Replies, Steps: d.Steps}
	if d.Pivot < len(d.Steps) {
		s.Pivot = d.Steps[d.Pivot]
	}
	return s
}

// Sagas lists the sagas of the topology.
func (t *Topology) Sagas() []Saga {
	var declared, inferred []Saga
	for _, sub := range t.Subs {
		for _, o := range sub.Operators {
			if o.Saga != nil {
				s := *o.Saga
				s.Name = o.Declared()
				declared = append(declared, s)
			} else if topic := inferReplyTopic(sub.Operators, o); topic != "" {
				inferred = append(inferred, Saga{Name: o.Declared(), Replies: topic, Inferred: true})
			}
		}
	}
	if len(declared) > 0 {
		return declared
	}
	return inferred
}

// inferReplyTopic recognizes the operators that Saga.Run adds in a version without declarations: a processor whose second merged input is
// a topic that one of its own side outputs writes, and that is read with fixed options. It returns "" if o is no such processor.
func inferReplyTopic(all []Operator, o Operator) string {
	parent := func(o Operator, n int, op string) Operator {
		for _, p := range all {
			if n < len(o.Parents) && p.ID == o.Parents[n] && p.Op == op {
				return p
			}
		}
		return Operator{ID: -1}
	}
	source := parent(parent(parent(o, 0, "merge"), 1, "map"), 0, "source")
	writesTopic := func(sink Operator) bool {
		return sink.Op == "sink" && sink.Topic == source.Topic && parent(parent(sink, 0, "side"), 0, "process").ID == o.ID
	}
	if o.Store == nil || o.Store.Kind != state.Processing || source.Errors != "skip" || source.Watermarks != inferredWatermarks ||
		!slices.ContainsFunc(all, writesTopic) {
		return ""
	}
	return source.Topic
}

// inferredWatermarks describes the watermark strategy of the reply topic in those versions.
var inferredWatermarks = watermark.Bounded(0).Idle(5 * time.Second).String()
