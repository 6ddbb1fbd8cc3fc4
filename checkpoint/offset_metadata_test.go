package checkpoint

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/eventtime"
)

func TestMetaRoundTrip(t *testing.T) {
	for _, m := range []Meta{
		NoMeta,
		{Partition: -1, Task: 0, Fired: 1, Idle: true},
		{Partition: math.MaxInt64, Task: math.MinInt64 + 1, Fired: eventtime.None},
		{Partition: 5, Task: 9, Fired: 7, Stores: []StoreProgress{{"counts", 3, "\x80\x00after\xff"}, {"", -8, ""}}},
		{Topic: [16]byte{1, 15: 2}, Partitions: math.MaxInt32},
	} {
		text, err := m.Encode()
		require.NoError(t, err)
		got, err := DecodeMeta(text)
		require.NoError(t, err)
		require.Equal(t, m, got)
		for n := 1; n < len(text); n++ {
			if cut, err := DecodeMeta(text[:n]); err == nil {
				require.NotEqual(t, m, cut, "%d of %d characters", n, len(text))
			}
		}
	}
}

func TestDecodeMetaFromOtherWriters(t *testing.T) {
	m, err := DecodeMeta("")
	require.NoError(t, err)
	require.Equal(t, NoMeta, m, "other programs commit no metadata")
	m, err = DecodeMeta("AQIEBgA")
	require.NoError(t, err)
	require.Equal(t, Meta{Partition: 1, Task: 2, Fired: 3}, m, "metadata version 1")
	for _, text := range []string{"not base64!", "Aw", "AQ", "Ag", "AQAAAAAA" + strings.Repeat("A", 9)} {
		_, err := DecodeMeta(text)
		require.Error(t, err, text)
	}
}

func TestMetaSizeLimit(t *testing.T) {
	m := NoMeta
	m.Stores = []StoreProgress{{"counts", 0, strings.Repeat("k", MaxMeta)}}
	_, err := m.Encode()
	require.ErrorIs(t, err, ErrMetaTooLong)
}
