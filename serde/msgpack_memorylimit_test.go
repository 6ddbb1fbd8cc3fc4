package serde_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

func TestMsgPackBoundsDecodedSize(t *testing.T) {
	type page struct{ Data [8 << 10]byte }
	s := serde.MsgPack[map[string][]page]()
	_, err := s.Decode(append([]byte("\x81\xa1k\xdc\xff\xff"), bytes.Repeat([]byte{0xc0}, 0xffff)...))
	require.ErrorContains(t, err, "511 MiB of memory")

	got, err := s.Decode(mustAppend(t, s, map[string][]page{"k": make([]page, 10)}))
	require.NoError(t, err)
	require.Len(t, got["k"], 10)
}

// trustingList checks nothing, and panics unless the list is empty.
type trustingList struct{}

func (trustingList) MarshalMsg(b []byte) ([]byte, error)    { return append(b, 0x90), nil }
func (*trustingList) UnmarshalMsg(b []byte) ([]byte, error) { return [][]byte{nil}[b[0]-0x90], nil }

func TestGeneratedDecoderGetsCheckedInput(t *testing.T) {
	s := serde.MsgPack[trustingList]()
	_, err := s.Decode([]byte("\xdd\x0f\xff\xff\xff"))
	require.ErrorContains(t, err, "only 0 bytes follow")
	_, err = s.Decode(append(bytes.Repeat([]byte{0x91}, 20_000), 0))
	require.ErrorContains(t, err, "nested deeper")
	_, err = s.Decode([]byte{0x91, 0})
	require.ErrorContains(t, err, "panic: runtime error: index out of range")
	_, err = serde.MsgPack[*trustingList]().Decode([]byte{0x91, 0})
	require.ErrorContains(t, err, "panic")
	_, err = s.Decode([]byte{0x90})
	require.NoError(t, err)
}

func TestMsgPackDecodesUpToItsMemoryLimit(t *testing.T) {
	const pageBytes = 1 << 20
	s := serde.MsgPack[[][pageBytes + 63]byte]() // each element takes a byte of the input, which allows 64 more
	nils := func(n int) []byte {
		return append([]byte{0xdc, byte(n >> 8), byte(n)}, bytes.Repeat([]byte{0xc0}, n)...)
	}
	got, err := s.Decode(nils(256))
	require.NoError(t, err)
	require.Equal(t, 256, len(got))
	_, err = s.Decode(nils(257))
	require.ErrorContains(t, err, "257 MiB of memory")
}
