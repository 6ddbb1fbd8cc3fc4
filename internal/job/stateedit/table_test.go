package stateedit

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

func TestEditableIsNotAdvisedForStoresThatLackIt(t *testing.T) {
	for want, store := range map[string]*graph.Node{
		"send that a record":       {Op: graph.OpProcess},
		"declare Backfill for it":  {Op: graph.OpReduceTable},
		"add CALL backfill for it": {Op: graph.OpToTable, Where: "job.sql:3"},
	} {
		store.Kind, store.Name = graph.Stateful, "balances"
		_, err := findTable(&graph.Plan{Subs: []*graph.Sub{{Stores: []*graph.Node{store}}}}, "balances")
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "Editable")
	}
}
