package stream

import "github.com/weirstream/weir/internal/dataflow/operator"

// JoinForeignRecord is JoinForeign with sight of t's row: its key, time and headers.
func (t Table[K, V]) JoinForeignRecord[K2, V2, R any, F ForeignKey[Record[K, V], K2]](
	name string, other Table[K2, V2], fk F, f func(Record[K, V], V2) R,
) Table[K, R] {
	pair := func(l operator.KeyedEntry[K, V], r V2) R { return f(rowRecord(l), r) }
	joiner := operator.Joiner[operator.KeyedEntry[K, V], V2, R]{Pair: pair}
	return joinForeign(t, other, "join-foreign", name, fk, f, refersByRecord[K, V, K2](fk), joiner)
}

// LeftJoinForeignRecord is LeftJoinForeign with sight of t's row: its key, time and
// headers.
func (t Table[K, V]) LeftJoinForeignRecord[K2, V2, R any, F ForeignKey[Record[K, V], K2]](
	name string, other Table[K2, V2], fk F, f func(Record[K, V], *V2) R,
) Table[K, R] {
	pair := func(l operator.KeyedEntry[K, V], r *V2) R { return f(rowRecord(l), r) }
	return joinForeign(t, other, "left-join-foreign", name, fk, f, refersByRecord[K, V, K2](fk), leftJoiner(pair))
}

// refersByRecord is what rows refer to, by a ForeignKey of their records.
func refersByRecord[K, V, K2 any](fk any) func(operator.KeyedEntry[K, V]) (K2, bool) {
	f := refers[Record[K, V], K2](fk)
	return func(r operator.KeyedEntry[K, V]) (K2, bool) { return f(rowRecord(r)) }
}
