package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDueQueueOrdersRowsAndKeepsMemoryOnlyForCachedOnes(t *testing.T) {
	var q dueQueue[int64]
	var want, got []string
	rng := rand.New(rand.NewPCG(1, 0))
	for i := range 100_000 {
		r := &Row[int64]{Last: rng.Int64N(20_000), key: fmt.Sprint(rng.Int())}
		if q.add(r, nil); i%20 == 0 {
			want = append(want, orderKey(r.Last, r.key))
		} else {
			r.status |= dead
			q.noteEvicted()
		}
	}
	require.Less(t, cap(q.entries), 3*len(want))
	for e, ok := q.first(); ok; e, ok = q.first() {
		got = append(got, orderKey(e.due, e.row.key))
		q.remove()
	}
	slices.Sort(want)
	require.Equal(t, want, got)
	require.Zero(t, q.dead)
	require.LessOrEqual(t, cap(q.entries), minQueueCleanup)
}
