//go:build !race

package serde_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weirstream/weir/serde"
)

// Encoding must not allocate, and decoding should allocate little more than the value itself.
func TestAllocations(t *testing.T) {
	type id string
	allocates(t, "string", serde.String, "alice", 0, 1)
	allocates(t, "int64", serde.Int64, 1<<40, 0, 0)
	allocates(t, "named", defaultOf[id](t), "alice", 0, 1)
	allocates(t, "struct", serde.MsgPack[order](), anOrder, 0, 2)
	allocates(t, "struct as array", serde.MsgPack[order](serde.AsArray()), anOrder, 0, 2)
	allocates(t, "pointer to struct", serde.MsgPack[*order](), &anOrder, 0, 3)
	allocates(t, "default struct", defaultOf[order](t), anOrder, 0, 2)
	allocates(t, "own codec", serde.MsgPack[ownCodec](), ownCodec{7, "ab"}, 0, 1)
	allocates(t, "pointer to own codec", serde.MsgPack[*ownCodec](), &ownCodec{7, "ab"}, 0, 2)
	allocates(t, "windowed", serde.Windowed(serde.String), windowKey("alice", 0, 60_000), 0, 1)
	allocates(t, "json", serde.JSON[order](), anOrder, 0, 2)
	allocates(t, "nested json", serde.JSON[purchase](), aPurchase, 0, 9)
	allocates(t, "nested struct", serde.Lossless(defaultOf[purchase](t)), aPurchase, 0, 9)
	allocates(t, "times", serde.Lossless(defaultOf[[]Stamps](t)), []Stamps{{1, aTransfer.At}}, 0, 1)
	allocates(t, "map", serde.Lossless(defaultOf[map[int]int](t)), map[int]int{1: 2, 3: 4}, 0, 2)
	allocates(t, "protobuf", serde.Protobuf[*wrapperspb.Int64Value](), wrapperspb.Int64(5), 0, 1)
}

// allocates checks the exact allocation count for encoding v and the maximum for decoding it.
func allocates[T any](t *testing.T, name string, s serde.Serde[T], v T, encode, decode float64) {
	t.Helper()
	data, err := s.Append(make([]byte, 0, 1024), v)
	require.NoError(t, err)
	dst := make([]byte, 0, 1024)
	require.Equal(t, encode, testing.AllocsPerRun(100, func() { dst, _ = s.Append(dst[:0], v) }), "encode "+name)
	var back T
	require.LessOrEqual(t, testing.AllocsPerRun(100, func() { back, _ = s.Decode(data) }), decode, "decode "+name)
	require.NotNil(t, back)
}
