package serde_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

type backwards struct{ describedSerde }

func (backwards) Order() serde.Order { return serde.ByBytes }

func TestOrderOf(t *testing.T) {
	type id string
	type number uint64
	ids, err := serde.Default[id]()
	require.NoError(t, err)
	numbers, err := serde.Default[number]()
	require.NoError(t, err)
	for want, all := range map[serde.Order][]any{
		serde.ByBytes:   {serde.String, serde.Bytes, serde.Bool, serde.UUID, ids, numbers, backwards{}},
		serde.Signed:    {serde.Int32, serde.Int64, serde.Time},
		serde.Unordered: {serde.Float64, serde.JSON[id](), serde.MsgPack[struct{ A int }](), serde.Windowed(serde.String), describedSerde{}},
	} {
		for _, s := range all {
			require.Equal(t, want, serde.OrderOf(s), serde.Describe(s))
		}
	}
}
