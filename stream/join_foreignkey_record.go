package stream

import (
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
)

// JoinForeignRecord is an inner foreign-key join: it joins each row of t with the row of other whose key fk returns,
// and f computes the result. Both functions receive the row of t as a [Record], with its key, timestamp and headers.
//
// The result is kept in the state store called name, which also prefixes the join's repartition topics. fk and f must
// be deterministic. See [Table.JoinForeign] for details.
func (t Table[K, V]) JoinForeignRecord[K2, V2, R any, F ForeignKey[Record[K, V], K2]](
	name string, other Table[K2, V2], fk F, f func(Record[K, V], V2) R,
) Table[K, R] {
	pair := func(l operator.KeyedEntry[K, V], r V2) R { return f(rowRecord(l), r) }
	joiner := operator.Joiner[operator.KeyedEntry[K, V], V2, R]{Pair: pair}
	return joinForeign(t, other, graph.OpJoinForeign, name, fk, f, foreignKeyOfRecord[K, V, K2](fk), joiner)
}

// LeftJoinForeignRecord is a left foreign-key join: it joins each row of t with the row of other whose key fk returns.
// f computes the result, and receives nil if there is no match. Both functions receive the row of t as a [Record], with
// its key, timestamp and headers.
//
// The result is kept in the state store called name, which also prefixes the join's repartition topics. fk and f must
// be deterministic. See [Table.JoinForeign] for details.
func (t Table[K, V]) LeftJoinForeignRecord[K2, V2, R any, F ForeignKey[Record[K, V], K2]](
	name string, other Table[K2, V2], fk F, f func(Record[K, V], *V2) R,
) Table[K, R] {
	pair := func(l operator.KeyedEntry[K, V], r *V2) R { return f(rowRecord(l), r) }
	return joinForeign(t, other, graph.OpLeftJoinForeign, name, fk, f, foreignKeyOfRecord[K, V, K2](fk), leftJoiner(pair))
}

// foreignKeyOfRecord adapts a ForeignKey over records to table rows.
func foreignKeyOfRecord[K, V, K2 any](fk any) func(operator.KeyedEntry[K, V]) (K2, bool) {
	f := foreignKeyFunc[Record[K, V], K2](fk)
	return func(r operator.KeyedEntry[K, V]) (K2, bool) { return f(rowRecord(r)) }
}
