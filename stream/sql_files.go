package stream

import "github.com/weirstream/weir/internal/data/planhooks"

func init() {
	planhooks.AddSQLFile = func(top any, file *planhooks.SQLFile) {
		g := top.(*Topology).graph
		g.SQL = append(g.SQL, file)
	}
}
