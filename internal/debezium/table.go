// Package debezium implements event/debezium, and shares its rules with SQL tables, whose rows have no Go type.
package debezium

import (
	"errors"
	"reflect"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/stream"
)

// Table implements its namesake in event/debezium.
func Table[K, V any](top *stream.Topology, topic string, opts ...stream.SourceOption) stream.Table[K, V] {
	var rows stream.Stream[K, V]
	graph.Of(top).DeclareUpserts(func() { rows = upserts[K, V](top, topic, opts) })
	table := rows.ToTable(topic)
	graph.Of(top).KeepGeneratedNames(2) // SetHeaders and the guard
	return table
}

// upserts returns the newest rows and tombstones of each key, in the task of that key.
func upserts[K, V any](top *stream.Topology, topic string, opts []stream.SourceOption) stream.Stream[K, V] {
	finder := &unitFinder{key: reflect.TypeFor[K](), row: reflect.TypeFor[V]()}
	rows := top.Stream(stream.NewTopic(topic, newKeySerde[K](), newEventSerde[V]()), opts...).
		FilterRecord(func(r stream.Record[*eventKey[K], *envelope[V]]) bool { return r.Key != nil || !r.Deleted }).
		SetHeaders(func(r stream.Record[*eventKey[K], *envelope[V]]) stream.Headers { return withGuardHeaders(r, finder) }).
		TryMapRecord(func(r stream.Record[*eventKey[K], *envelope[V]]) (*V, error) {
			if r.Key == nil {
				return nil, ErrNoKey
			}
			return r.Value.After, nil
		}).
		DeleteWhen(func(row *V) bool { return row == nil }).
		Map(func(row *V) V { return *row }).
		SelectKeyRecord(func(r stream.Record[*eventKey[K], V]) K { return r.Key.Value }).
		Repartition(topic + "-by-key")
	return addGuard(top, rows, topic+"-newest", finder)
}

// ErrNoKey reports an event that cannot identify its row.
var ErrNoKey = errors.New("the change event has no key; give the table a primary key, or set Debezium's message.key.columns")
