package eventtime_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// An excluded input does not hold back the watermark, except from reaching Infinite.
func TestMergeSetAside(t *testing.T) {
	m := eventtime.NewMerge(2, eventtime.None)
	m.SetAside(1)
	m.SetAside(1)
	m.Set(0, 5)
	require.EqualValues(t, 5, m.Watermark())
	m.Set(1, 3)
	m.SetIdle(1, false)
	m.Set(0, 7)
	require.EqualValues(t, 7, m.Watermark())
	m.Set(0, eventtime.Infinite)
	require.EqualValues(t, 7, m.Watermark())
	m.Set(1, eventtime.Infinite)
	require.Equal(t, eventtime.Infinite, m.Watermark())

	m = eventtime.NewMerge(2, eventtime.None)
	m.SetAside(1)
	m.Set(1, eventtime.Infinite)
	m.Set(0, eventtime.Infinite)
	require.Equal(t, eventtime.Infinite, m.Watermark())
}
