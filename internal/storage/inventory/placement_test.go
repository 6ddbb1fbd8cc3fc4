package inventory_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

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
	assert.True(t, inventory.Topic{Unused: new(time.Now())}.IsPlacedAs(&graph.Node{Partitioner: flow.FNV1a}))
}
