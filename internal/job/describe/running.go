package describe

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// RunningPath is the route of the query port that responds with a Running.
const RunningPath = "/job"

// Running is the description that an instance gives of itself.
type Running struct {
	Release  string    `json:"release"`
	Topology *Topology `json:"topology"`
	// Restricted is set if the instance has a list of exposed stores, so Topology may lack others.
	Restricted bool `json:"restricted,omitempty"`
}

// Restrict removes the stores and global tables that are not exposed. An anonymous step takes the place of each store.
func (t *Topology) Restrict(exposed []string) {
	hidden := map[int]bool{}
	hide := func(o Operator) bool {
		hidden[o.ID] = !slices.Contains(exposed, o.Name) && !slices.Contains(exposed, o.Declared())
		return hidden[o.ID]
	}
	t.Globals = slices.DeleteFunc(t.Globals, hide)
	t.Views = slices.DeleteFunc(t.Views, func(v View) bool { return !slices.Contains(exposed, v.Name) })
	used := map[string]bool{}
	for _, o := range t.Globals {
		used[o.Topic] = true
	}
	for _, sub := range t.Subs {
		for i := range sub.Operators {
			o := &sub.Operators[i]
			isHiddenStore := o.Store != nil && hide(*o)
			if isHiddenStore || o.Kind == kinds[graph.Output] { // an output can be named after its store
				*o = Operator{ID: o.ID, Kind: kinds[graph.Stateless], Parents: o.Parents}
			}
			o.Signature = "" // it can quote upstream stores
			o.Globals = slices.DeleteFunc(o.Globals, func(id int) bool { return hidden[id] })
			used[o.Topic] = true
			if o.Store != nil {
				used[o.Store.Changelog] = true
			}
		}
	}
	t.Topics = slices.DeleteFunc(t.Topics, func(topic Topic) bool { return !used[topic.Name] && !topic.Is(DeadLetter) })
}
