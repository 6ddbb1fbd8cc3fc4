package releasecheck

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/store"
)

// withoutStamps returns the inventory as release 5542c78c writes it.
func withoutStamps(t *testing.T, inv *inventory.Inventory) *inventory.Inventory {
	inv = inv.Clone()
	for name, e := range inv.Topics {
		e.Stamp = nil
		inv.Topics[name] = e
	}
	return reread(t, inv)
}

func withTimers(names ...string) version {
	return version{change: func(_ *graph.Graph, n *graph.Node) {
		n.Op, n.Store.Pieces = graph.OpProcess, map[string]store.Piece{}
		for _, name := range names {
			n.Store.Pieces[name] = store.Piece{Kind: "timer"}
		}
	}}
}

func TestOperationIsAdoptedAndThenChecked(t *testing.T) {
	counting := func(_ *graph.Graph, n *graph.Node) { n.Op = graph.OpCount }
	adopted := version{}.compare(t, withoutStamps(t, version{}.deploy(t)), Facts{})
	require.Equal(t, Rolling, adopted.Verdict)

	next := version{change: counting}
	require.ErrorContains(t, next.compare(t, adopted.Next, Facts{}).Err(), "store balances: the operation is now count but was aggregate")
	require.NoError(t, next.compare(t, adopted.Next, Facts{Empty: map[string]bool{changelog: true}}).StartErr())
	require.Equal(t, NeedsRestore, storing[total](counting, migratesCents).compare(t, adopted.Next, Facts{}).Verdict)
}

func TestTimersOfAnInventoryWithoutStamps(t *testing.T) {
	stored := withoutStamps(t, withTimers("abandoned", "due").deploy(t))
	require.ErrorContains(t, withTimers("deadline").compare(t, stored, Facts{}).Err(), "timer due was removed or renamed")

	for range 2 { // the release that has been running, and its restart
		c := withTimers("due").compare(t, stored, Facts{})
		require.NoError(t, c.StartErr())
		stored = c.Next
	}
	require.NoError(t, withTimers("due", "reminder").compare(t, stored, Facts{}).StartErr())
	require.ErrorContains(t, withTimers().compare(t, stored, Facts{}).Err(), "set drop-state to balances:due")
	require.NoError(t, withTimers().compare(t, stored, Facts{Drop: []string{"balances:due"}}).StartErr())
}

func TestFieldReturnsAfterAVersionWithoutStamps(t *testing.T) {
	stored := version{}.compare(t, storing[noted]().deploy(t), Facts{Drop: []string{"balances:Note"}}).Next
	require.ErrorContains(t, storing[noted]().compare(t, stored, Facts{}).Err(), "field Note was dropped and is back")
	require.NoError(t, storing[noted]().compare(t, withoutStamps(t, stored), Facts{}).StartErr())
}
