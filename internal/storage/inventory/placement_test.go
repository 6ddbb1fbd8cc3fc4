package inventory_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
)

func TestEntryWithoutAHashAcceptsThePartitionersThatItsWriterHad(t *testing.T) {
	for p, accepted := range map[flow.Partitioner]bool{flow.Murmur2: true, flow.CRC32: true, flow.InnerKey: true, flow.FNV1a: false} {
		assert.Equal(t, accepted, inventory.Topic{}.IsPlacedAs(&graph.Node{Partitioner: p}), p.Hash())
	}
}

func TestEntryThatARollbackHasStrippedOfItsHashAcceptsFNV1a(t *testing.T) {
	var inv inventory.Inventory
	require.NoError(t, json.Unmarshal([]byte(`{"topics": {"by": {"role": "repartition", "unused": "2026-01-01T00:00:00Z"}}}`), &inv))
	assert.True(t, inv.Topics["by"].IsPlacedAs(&graph.Node{Partitioner: flow.FNV1a}))
}
