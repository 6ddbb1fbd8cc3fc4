package stream

import (
	"github.com/weirstream/weir/internal/data/joindef"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/join"
)

// LeftJoinWhere is a windowed left join of two streams with an extra condition, like SQL's ON clause. It pairs records
// with the same key whose timestamps are within the window w of each other, and f computes the result of each pair.
// Both sides are buffered in the state store called name. Two records match only if the function where also returns
// true for them. A record of s whose candidates all fail the condition is emitted with nil, which a Filter after
// LeftJoin cannot do.
//
// where must not modify its arguments. If it panics and the error policy continues, the pair is dropped and neither
// record is emitted as unmatched.
func (s Stream[K, V]) LeftJoinWhere[V2, R any](
	name string, other Stream[K, V2], w join.Window, where func(V, V2) bool, f func(V, *V2) R,
) Stream[K, R] {
	joiner := leftJoiner(f)
	joiner.Where = where
	out := joinStreams(s.h, other.h, name, joindef.LeftOuter, w, f, joiner)
	requireFuncs(s.h.top, out.h.at.node, where)
	return out
}

// OuterJoinWhere is a windowed full outer join of two streams with an extra condition, like SQL's ON clause. It pairs
// records with the same key whose timestamps are within the window w of each other, and f computes the result of each
// pair. Both sides are buffered in the state store called name. Two records match only if the function where also
// returns true for them; it must not modify its arguments. For a record without a match, f receives nil for the other
// side.
func (s Stream[K, V]) OuterJoinWhere[V2, R any](
	name string, other Stream[K, V2], w join.Window, where func(V, V2) bool, f func(*V, *V2) R,
) Stream[K, R] {
	out := joinStreams(s.h, other.h, name, joindef.FullOuter, w, f, operator.Joiner[V, V2, R]{
		Pair:  func(l V, r V2) R { return f(&l, &r) },
		Left:  func(l V) R { return f(&l, nil) },
		Right: func(r V2) R { return f(nil, &r) },
		Where: where,
	})
	requireFuncs(s.h.top, out.h.at.node, where)
	return out
}
