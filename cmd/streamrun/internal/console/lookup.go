package console

import (
	"context"
	"net/url"
	"slices"

	"github.com/weirstream/weir/cmd/streamrun/internal/get"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/store"
)

// A choice is a store, global table or SQL view that the lookup form offers.
type choice struct {
	Name      string   `json:"name"`
	Windowed  bool     `json:"windowed"`
	Explained bool     `json:"explained"` // streamrun why accepts its keys
	Variables []string `json:"variables,omitempty"`
}

// choicesOf leaves out the stores of SQL other than the tables of views, because they hold accumulators and rows without column names.
func choicesOf(t *describe.Topology) []choice {
	list := []choice{}
	for _, v := range t.Views {
		list = append(list, choice{Name: v.Name, Explained: v.HasTable})
	}
	for _, sub := range t.Subs {
		for _, o := range sub.Operators {
			if o.Store != nil && isQueryable(o.Store) && !remedy.IsSQL(o.Where) {
				list = append(list, choice{Name: o.Declared(), Windowed: o.Store.Window != "", Explained: true, Variables: o.Store.Variables})
			}
		}
	}
	for _, o := range t.Globals {
		if !remedy.IsSQL(o.Where) {
			list = append(list, choice{Name: o.Name})
		}
	}
	return list
}

func isQueryable(s *describe.Store) bool {
	return !s.RejectsQueries && (s.Kind != store.Processing || len(s.Variables) > 0)
}

// rowsResponse holds the rows of a store or view.
type rowsResponse struct {
	Rows    []row    `json:"rows"`
	More    bool     `json:"more"`
	Columns []string `json:"columns,omitempty"` // of a view
	Note    string   `json:"note,omitempty"`    // where the rows are, if not in a store
}

type row struct {
	get.Row
	Cells []*string `json:"cells,omitempty"` // by column; nil for NULL
}

func (a *api) rows(ctx context.Context, p url.Values) (any, error) {
	q := get.Query{Store: p.Get("store"), Key: keyOf(p), Kept: p.Get("kept"), Limit: maxRows + 1}
	if q.Store == "" {
		return nil, errNoStore
	}
	var view describe.View
	if at := slices.IndexFunc(a.Topology.Views, func(v describe.View) bool { return v.Name == q.Store }); at >= 0 {
		view = a.Topology.Views[at]
	}
	if view.Name != "" && !view.HasTable {
		return a.topicRows(ctx, view, q.Key)
	}
	rows, err := a.Queries.Rows(ctx, q)
	return responseOf(rows, view.Columns), err
}

func responseOf(rows []get.Row, columns []string) rowsResponse {
	r := rowsResponse{Rows: []row{}, More: len(rows) > maxRows, Columns: columns}
	for _, one := range rows[:min(len(rows), maxRows)] {
		r.Rows = append(r.Rows, row{one, cellsOf(one.Value, columns)})
	}
	return r
}
