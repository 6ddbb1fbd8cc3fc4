package join_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/join"
)

// Records within the grace period of their watermarks must be joined whenever their timestamps match.
func TestRecordsWithinGraceAreJoined(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	met := 0
	for range 20_000 {
		before := r.Int64N(20) - 5
		w := join.Between(millis(before), millis(r.Int64N(20)-min(before, 0))).Grace(millis(r.Int64N(8)))
		row := func(s join.Side) join.Row {
			at := r.Int64N(40)
			return join.Row{Side: s, Time: at, Carried: at + w.GraceMs() - r.Int64N(12)}
		}
		left, right := row(join.Left), row(join.Right)
		require.NoError(t, w.Validate())
		require.False(t, w.Late(left) || w.Late(right))
		require.Equal(t, w.Matches(left.Time, right.Time), w.Meet(left, right), "%v %v %v", w, left, right)
		require.Equal(t, w.Meet(left, right), w.Meet(right, left))
		if !w.Meet(left, right) {
			continue
		}
		met++
		for _, k := range []join.Kind{join.Inner, join.LeftOuter, join.FullOuter} {
			at, carried := join.Pair(left, right, w.HoldMs(k))
			require.Equal(t, max(left.Time, right.Time), at)
			require.LessOrEqual(t, carried, at, "the result must not be late downstream")
		}
	}
	require.Greater(t, met, 1000)
}

func TestExpiredRecordIsNotJoined(t *testing.T) {
	w := join.Between(millis(100), 0)
	left := join.Row{Side: join.Left, Time: 50, Carried: 20}
	right := join.Row{Side: join.Right, Time: 0, Carried: 50}
	require.True(t, w.Meet(left, right))
	right.Carried = 51 // right is not late, but left has expired at this watermark
	require.False(t, w.Late(right))
	require.False(t, w.Meet(left, right))
	require.False(t, w.Meet(right, left))
}

func TestHoldCoversUnmatchedRecords(t *testing.T) {
	w := join.Between(millis(10), millis(3)).Grace(millis(5))
	require.EqualValues(t, 5, w.HoldMs(join.Inner))
	require.EqualValues(t, 8, w.HoldMs(join.LeftOuter))
	require.EqualValues(t, 15, w.HoldMs(join.FullOuter))
	for _, k := range []join.Kind{join.LeftOuter, join.FullOuter} {
		for s := join.Left; s <= join.Right; s++ {
			if carried := w.Alone(s, 100, w.HoldMs(k)); k.Keeps(s) {
				require.LessOrEqual(t, carried, int64(100))
				require.GreaterOrEqual(t, carried, w.OverAt(s, 100)-1-w.HoldMs(k))
			}
		}
	}
	require.False(t, join.LeftOuter.Keeps(join.Right))
	require.False(t, join.Inner.Keeps(join.Left))
	require.Equal(t, join.Right, join.Left.Other())
	require.Equal(t, join.Left, join.Right.Other())
}
