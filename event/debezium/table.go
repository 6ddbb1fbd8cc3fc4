// Package debezium reads the change events of Debezium as a table. It works with the connectors for PostgreSQL, MySQL and other
// relational databases, and with package postgres/cdc when that writes Debezium's format. See docs/integrations/debezium.md.
//
// Keys and values must come from Kafka Connect's JsonConverter, with or without schemas.
package debezium

import (
	"github.com/weirstream/weir/internal/debezium"
	"github.com/weirstream/weir/stream"
)

// Table reads a topic of change events as a table, in a state store named after the topic. A row is the after field of its key's
// newest event, even if a migration has moved the key to another partition. A delete event or a tombstone deletes it. A second store,
// whose name ends in "-newest", has the position of each key's newest event, and keeps it for at least 30 days after a delete.
//
// Rows are decoded into V as by serde.JSON, after each column has been converted to the type of its field: a bool accepts 0 and 1, for
// example. If the events have schemas, a decimal can be read into a number, a json.Number or a *big.Rat, and a date or
// timestamp into a time.Time. These stay right when the column's scale or precision changes. For a key or field that gets the bare count,
// such as a []byte or a time in an integer, that change is an error if the job has read the earlier unit.
//
// K is a struct with a field for each column of the key. If the key has one column, K can be the type of its value instead, such as
// int64. The events are repartitioned by K, because Debezium has partitioned them by the bytes of its own keys. The table can therefore
// be joined like the result of any other Repartition.
//
// The source's error policy handles the events that a table cannot apply: a TRUNCATE, an event without a key, and an update in which
// Debezium has put its placeholder for an unavailable value into a field of V.
func Table[K, V any](top *stream.Topology, topic string, opts ...stream.SourceOption) stream.Table[K, V] {
	return debezium.Table[K, V](top, topic, opts...)
}
