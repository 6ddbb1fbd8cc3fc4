package dlq

import "github.com/weirstream/weir/internal/dataflow/flow"

// kindWithoutTables returns the kind of a record whose route names no tables. Earlier versions write routes without a flow.Delivery, which
// name none even if tables lack the record.
func kindWithoutTables(f flow.Failure) recordKind {
	if hasRoute, hasDelivery := f.App != "", f.Partitions != 0; hasRoute && !hasDelivery {
		return unknownKind
	}
	return event
}
