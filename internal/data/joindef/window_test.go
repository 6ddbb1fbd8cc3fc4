package joindef_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/joindef"
)

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

func TestWindowBoundsAreInclusive(t *testing.T) {
	w := joindef.Between(millis(10), millis(3))
	for right, want := range map[int64]bool{89: false, 90: true, 100: true, 103: true, 104: false} {
		require.Equal(t, want, w.Matches(100, right), "right at %d", right)
	}
	later := joindef.Between(millis(-2), millis(5))
	for right, want := range map[int64]bool{100: false, 101: false, 102: true, 105: true, 106: false} {
		require.Equal(t, want, later.Matches(100, right), "right at %d", right)
	}
	require.True(t, joindef.Window{}.Matches(7, 7))
	require.False(t, joindef.Within(0).Matches(7, 8))
}

func TestRangeAgreesWithMatches(t *testing.T) {
	for before := int64(-3); before < 4; before++ {
		for after := -before; after < 4; after++ {
			w := joindef.Between(millis(before), millis(after))
			for at := int64(-8); at < 8; at++ {
				lo, hi := w.Range(joindef.Left, 0)
				require.Equal(t, lo <= at && at <= hi, w.Matches(0, at))
				require.Equal(t, -before <= at && at <= after, w.Matches(0, at))
				lo, hi = w.Range(joindef.Right, 0)
				require.Equal(t, lo <= at && at <= hi, w.Matches(at, 0))
			}
		}
	}
}

func TestRecordExpiry(t *testing.T) {
	w := joindef.Between(millis(10), millis(3)).Grace(millis(5))
	require.EqualValues(t, 109, w.OverAt(joindef.Left, 100), "after + grace + 1")
	require.EqualValues(t, 116, w.OverAt(joindef.Right, 100), "before + grace + 1")
	require.EqualValues(t, 101, joindef.Between(millis(10), millis(-4)).OverAt(joindef.Left, 100),
		"a record must not expire before its own timestamp")
	late := joindef.Row{Side: joindef.Left, Time: 100, Carried: 109}
	require.True(t, w.Late(late))
	late.Carried--
	require.False(t, w.Late(late))
}

func TestExtremeTimestampsSaturate(t *testing.T) {
	w := joindef.Within(millis(10)).Grace(millis(5))
	require.EqualValues(t, math.MaxInt64, w.OverAt(joindef.Left, math.MaxInt64-3))
	lo, hi := w.Range(joindef.Left, math.MinInt64+2)
	require.EqualValues(t, math.MinInt64, lo)
	require.EqualValues(t, math.MinInt64+12, hi)
	_, carried := joindef.Pair(joindef.Row{Carried: math.MinInt64}, joindef.Row{Carried: math.MinInt64}, 5)
	require.EqualValues(t, math.MinInt64, carried)
}

func TestValidate(t *testing.T) {
	require.NoError(t, joindef.Within(time.Second).Grace(time.Minute).Validate())
	require.NoError(t, joindef.Window{}.Validate())
	require.NoError(t, joindef.Between(-time.Second, time.Second).Validate())
	require.ErrorContains(t, joindef.Between(-2*time.Second, time.Second).Validate(), "the window from -2s before to 1s after is empty")
	require.ErrorContains(t, joindef.Within(-1).Validate(), "whole number of milliseconds")
	require.ErrorContains(t, joindef.Within(1).Grace(1).Validate(), "whole number of milliseconds")
	require.ErrorContains(t, joindef.Within(time.Second).Grace(-time.Second).Validate(), "grace period -1s is negative")
}

func TestString(t *testing.T) {
	require.Equal(t, "join before 10s after 5ms grace 1m0s", joindef.Between(10*time.Second, millis(5)).Grace(time.Minute).String())
	require.Equal(t, "join before 10s after 10s", joindef.Within(10*time.Second).String())
	require.Equal(t, []string{"inner", "left", "outer"},
		[]string{joindef.Inner.String(), joindef.LeftOuter.String(), joindef.FullOuter.String()})
}
