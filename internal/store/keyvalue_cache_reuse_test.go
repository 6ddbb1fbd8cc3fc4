package store

import (
	"math"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
)

const reuseBudget = 4 << 20 // about 7,000 keys

// A visitCounter is a processor that counts the calls of each key and moves its timer, under a worker's cache budget.
type visitCounter struct {
	*Pieces
	t       *testing.T
	count   *Value[int64]
	timer   *Timer
	want    map[string]int64
	commits int64
}

func newVisitCounter(t *testing.T) *visitCounter {
	c := &visitCounter{t: t, count: NewValue("count", serde.Int64, 0), timer: NewTimer("timer", WallTime), want: map[string]int64{}}
	p, err := tempDB(t).Lease(processor(c.count, c.timer), 0)
	require.NoError(t, err)
	c.Pieces, err = OpenPieces(p, discardLog{}, []Declared{c.count, c.timer})
	require.NoError(t, err)
	return c
}

func (c *visitCounter) visit(calls int, keyOf func(i int) int) {
	for i := range calls {
		key := strconv.Itoa(keyOf(i))
		c.Begin([]byte(key), 0, 0, false)
		n, _ := c.count.Get()
		require.Equal(c.t, c.want[key], n)
		c.want[key]++
		c.count.Set(n + 1)
		c.timer.Set(n + 1)
		require.NoError(c.t, c.End())
		if i%200 == 199 {
			c.commit()
		}
	}
}

func (c *visitCounter) commit() {
	c.commits++
	require.NoError(c.t, c.Flush(c.commits, nil))
	c.Committed(c.commits, Position{Offset: c.commits, Wall: 1})
	_, err := c.WriteBehind(c.commits-30, math.MaxInt)
	if over := c.Bytes() - reuseBudget; err == nil && over > 0 {
		_, err = c.Evict(over)
	}
	require.NoError(c.t, err)
}

func TestProcessorCacheShrinksWhileItIsRarelyHit(t *testing.T) {
	c := newVisitCounter(t)
	c.visit(4000, func(i int) int { return i })
	require.Len(t, c.kv.rows, 2*4000, "state that fits stays cached")

	c.visit(12_000, func(i int) int { return 4000 + i })
	require.LessOrEqual(t, c.Bytes(), int64(minLimitedBytes))

	for range limitedCommits {
		c.commit()
	}
	c.visit(4000, func(i int) int { return i })
	require.Greater(t, len(c.kv.rows), 2*4000, "the limit has expired")

	fired := map[string]int64{}
	for {
		a, ok, _, err := c.Ring(WallTime, 100, 1)
		if require.NoError(t, err); !ok {
			break
		}
		fired[string(a.Key)] += a.At
		c.Take(a, 0, 0, false)
		require.NoError(t, c.End())
	}
	require.Equal(t, c.want, fired)
}

func TestProcessorCacheStaysFullWhileItIsHit(t *testing.T) {
	c := newVisitCounter(t)
	c.visit(24_000, func(i int) int { // a third of the calls are for 500 keys, and the others for new ones
		if i%3 == 0 {
			return -(i / 3 % 500)
		}
		return i
	})
	require.InEpsilon(t, reuseBudget, c.Bytes(), 0.05)
}

func TestProcessorCacheGrowsBackAfterAnInitialLoad(t *testing.T) {
	c := newVisitCounter(t)
	c.visit(10_000, func(i int) int { return i })
	require.LessOrEqual(t, c.Bytes(), int64(minLimitedBytes))
	random := tier.Random(t)
	c.visit(10_000, func(int) int { return random.IntN(6000) })
	require.Greater(t, c.Bytes(), int64(reuseBudget/2))
}
