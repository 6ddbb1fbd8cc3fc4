package describe

import "github.com/weirstream/weir/internal/data/sagadef"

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
