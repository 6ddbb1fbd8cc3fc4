package joindef_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/joindef"
)

// Records within the grace period of their watermarks must be joined whenever their timestamps match.
func TestRecordsWithinGraceAreJoined(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	met := 0
	for range 20_000 {
		before := r.Int64N(20) - 5
		w := joindef.Between(millis(before), millis(r.Int64N(20)-min(before, 0))).Grace(millis(r.Int64N(8)))
		row := func(s joindef.Side) joindef.Row {
			at := r.Int64N(40)
			return joindef.Row{Side: s, Time: at, Carried: at + w.GraceMs() - r.Int64N(12)}
		}
		left, right := row(joindef.Left), row(joindef.Right)
		require.NoError(t, w.Validate())
		require.False(t, w.Late(left) || w.Late(right))
		require.Equal(t, w.Matches(left.Time, right.Time), w.Meet(left, right), "%v %v %v", w, left, right)
		require.Equal(t, w.Meet(left, right), w.Meet(right, left))
		if !w.Meet(left, right) {
			continue
		}
		met++
		for _, k := range []joindef.Kind{joindef.Inner, joindef.LeftOuter, joindef.FullOuter} {
			at, carried := joindef.Pair(left, right, w.HoldMs(k))
			require.Equal(t, max(left.Time, right.Time), at)
			require.LessOrEqual(t, carried, at, "the result must not be late downstream")
		}
	}
	require.Greater(t, met, 1000)
}

func TestExpiredRecordIsNotJoined(t *testing.T) {
	w := joindef.Between(millis(100), 0)
	left := joindef.Row{Side: joindef.Left, Time: 50, Carried: 20}
	right := joindef.Row{Side: joindef.Right, Time: 0, Carried: 50}
	require.True(t, w.Meet(left, right))
	right.Carried = 51 // right is not late, but left has expired at this watermark
	require.False(t, w.Late(right))
	require.False(t, w.Meet(left, right))
	require.False(t, w.Meet(right, left))
}

func TestHoldCoversUnmatchedRecords(t *testing.T) {
	w := joindef.Between(millis(10), millis(3)).Grace(millis(5))
	require.EqualValues(t, 5, w.HoldMs(joindef.Inner))
	require.EqualValues(t, 8, w.HoldMs(joindef.LeftOuter))
	require.EqualValues(t, 15, w.HoldMs(joindef.FullOuter))
	for _, k := range []joindef.Kind{joindef.LeftOuter, joindef.FullOuter} {
		for s := joindef.Left; s <= joindef.Right; s++ {
			if carried := w.Alone(s, 100, w.HoldMs(k)); k.Keeps(s) {
				require.LessOrEqual(t, carried, int64(100))
				require.GreaterOrEqual(t, carried, w.OverAt(s, 100)-1-w.HoldMs(k))
			}
		}
	}
	require.False(t, joindef.LeftOuter.Keeps(joindef.Right))
	require.False(t, joindef.Inner.Keeps(joindef.Left))
	require.Equal(t, joindef.Right, joindef.Left.Other())
	require.Equal(t, joindef.Left, joindef.Right.Other())
}
