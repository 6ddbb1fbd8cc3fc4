package stream

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/operator"
)

// Newest drops records that are older than one before them under their key, and
// counts them; of equal times both pass. Put before ToTable, it makes a table that
// is ordered by timestamp and not by offset: an older row that comes later does not
// overwrite a newer one, nor bring a deleted one back.
//
// The latest time of each key, tombstones included, is kept in the store called
// name until the watermark is past it by keep. Records that are further behind the
// watermark that they carry are dropped and counted as late, so that none slips in
// when it is forgotten. Records without a key are dropped and counted. keep is whole
// milliseconds.
func (s Stream[K, V]) Newest[_ OnDemand](name string, keep time.Duration) Stream[K, V] {
	top := s.h.top
	n := stateful[K, int64](top, "newest", name, keyValue, "", s.h.at.node, nil)
	if keep < time.Millisecond || keep%time.Millisecond != 0 {
		top.graph.Fail(n, fmt.Errorf("times are kept for %v: it must be a positive number of whole milliseconds", keep))
	}
	n.Store.TTL = keep.Milliseconds()
	out := &outlet[K, V]{node: n}
	attach(s.h.at, n, func(t *flow.Task) (flow.Push[K, V], error) {
		next, err := out.build(t)
		if err != nil {
			return nil, err
		}
		sp, err := spec[K, V, int64](top, t, n, operator.Fold[V, int64]{})
		if err != nil {
			return nil, err
		}
		return operator.Newest(t, sp, next)
	})
	return Stream[K, V]{handle[K, V]{top: top, at: out}}
}
