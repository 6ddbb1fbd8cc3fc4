package cdc

import (
	"fmt"
	"slices"
	"strings"
)

// A position stores the kind of a drift only as the text of its cause. These texts are therefore part of the stored format, and other
// releases read them too. No other code looks into a cause.
const (
	tableLeft    = "it keeps any rows of the table or partition with OID %d, which was dropped, detached, unpublished or given another topic"
	routeChanged = "the changes of the table or partition with OID %d were published under another name, as after a change of " +
		"publish_via_partition_root"
	wasUnlogged = "the log lacks the changes of %s from while it was unlogged"

	// The cause of a proven drift ends in one of these.
	keysCollided = "rows of several tables or partitions have had the same key"
	rowsReturned = "has returned, and a copy would repeat its rows"
	rowsAttached = "was attached with rows, and its table has no key"
	rowsInserted = "the rest of it would repeat new rows"
	slotWasLost  = "it lacks the changes from while the slot was lost"
)

func (d drift) isDeparture(oid uint32) bool { return d.Cause == fmt.Sprintf(tableLeft, oid) }

func (d drift) isRerouting(oid uint32) bool { return d.Cause == fmt.Sprintf(routeChanged, oid) }

// isGapOf reports whether the log lacks changes because a part was unlogged.
func (d drift) isGapOf(p part) bool { return d.Cause == fmt.Sprintf(wasUnlogged, p.SQLName) }

// isProven reports whether the source has seen the rows that make the topic wrong. The catalog alone proves nothing: a partition that
// is gone may have been empty, and a rewritten key may have kept its values.
func (d drift) isProven() bool {
	return slices.ContainsFunc([]string{keysCollided, rowsReturned, rowsAttached, rowsInserted, slotWasLost}, func(end string) bool {
		return strings.HasSuffix(d.Cause, end)
	})
}
