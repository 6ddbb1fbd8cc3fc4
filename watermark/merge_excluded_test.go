package watermark_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/watermark"
)

// An excluded input does not hold back the watermark, except from reaching Infinite.
func TestMergeSetAside(t *testing.T) {
	m := watermark.NewMerge(2, watermark.None)
	m.SetAside(1)
	m.SetAside(1)
	m.Set(0, 5)
	require.EqualValues(t, 5, m.Watermark())
	m.Set(1, 3)
	m.SetIdle(1, false)
	m.Set(0, 7)
	require.EqualValues(t, 7, m.Watermark())
	m.Set(0, watermark.Infinite)
	require.EqualValues(t, 7, m.Watermark())
	m.Set(1, watermark.Infinite)
	require.Equal(t, watermark.Infinite, m.Watermark())

	m = watermark.NewMerge(2, watermark.None)
	m.SetAside(1)
	m.Set(1, watermark.Infinite)
	m.Set(0, watermark.Infinite)
	require.Equal(t, watermark.Infinite, m.Watermark())
}
