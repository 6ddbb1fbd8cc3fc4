package describe

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// A View is a view of a SQL file.
type View struct {
	Name     string   `json:"name"`
	Columns  []string `json:"columns"`
	Updates  bool     `json:"updates,omitempty"`   // a record in its topic replaces the previous one with the same key
	HasTable bool     `json:"has_table,omitempty"` // the store with the view's name holds its rows
	Topic    string   `json:"topic,omitempty"`     // that receives its rows
	Lookups  []string `json:"lookups,omitempty"`   // the operator names of its lookup joins
}

func viewsOf(p *graph.Plan) (list []View) {
	for _, s := range p.SQL.Statements() {
		if v := s.View; v != nil {
			list = append(list, View{
				Name: s.Name, Columns: v.Columns, Updates: v.Updates, HasTable: v.HasTable, Topic: v.Topic, Lookups: v.Lookups,
			})
		}
	}
	return list
}

// DisplayName returns the name under which users know an operator. A lookup join of SQL has a generated name, which dead letters
// and metrics keep, so it is shown under the name of its view.
func (t *Topology) DisplayName(operator string) string {
	for _, v := range t.Views {
		switch i := slices.Index(v.Lookups, operator); {
		case i == 0:
			return v.Name + "-lookup"
		case i > 0:
			return fmt.Sprintf("%s-lookup-%d", v.Name, i+1)
		}
	}
	return operator
}
