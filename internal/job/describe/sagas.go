package describe

import "github.com/weirstream/weir/internal/data/sagadef"

// Saga describes the saga that a processor coordinates.
type Saga struct {
	Replies string   `json:"replies"`         // the reply topic
	Steps   []string `json:"steps"`           // their IDs, in order
	Pivot   string   `json:"pivot,omitempty"` // the ID of the pivot

	Name string `json:"-"` // as declared; set by Topology.Sagas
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
func (t *Topology) Sagas() (sagas []Saga) {
	for _, sub := range t.Subs {
		for _, o := range sub.Operators {
			if o.Saga != nil {
				s := *o.Saga
				s.Name = o.Declared()
				sagas = append(sagas, s)
			}
		}
	}
	return sagas
}
