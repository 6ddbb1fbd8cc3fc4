package cdc

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestDriftsInReleasedPositionsKeepTheirKinds(t *testing.T) {
	for _, cause := range []string{
		"rows of several tables or partitions have had the same key",
		"table t, which has no key, has returned, and a copy would repeat its rows",
		"partition p was attached with rows, and its table has no key",
		"the copy of table t, which has no key, was interrupted, and the rest of it would repeat new rows",
		"it lacks the changes from while the slot was lost",
	} {
		assert.True(t, drift{Cause: cause}.isProven(), cause)
	}
	left := drift{Cause: "it keeps any rows of the table or partition with OID 7, which was dropped, detached, unpublished or given " +
		"another topic"}
	rerouted := drift{Cause: "the changes of the table or partition with OID 7 were published under another name, as after a change of " +
		"publish_via_partition_root"}
	gap := drift{Cause: "the log lacks the changes of p from while it was unlogged"}
	assert.True(t, left.isDeparture(7))
	assert.True(t, rerouted.isRerouting(7))
	assert.True(t, gap.isGapOf(part{SQLName: "p"}))
	assert.False(t, left.isDeparture(8) || left.isProven() || rerouted.isProven() || gap.isProven())
}
