package varint

import (
	"encoding/binary"
	"errors"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func readAll(r *Reader) []any {
	return []any{r.Byte(), r.Varint(), r.Uvarint(), r.MinimalUvarint(), string(r.Bytes()), string(r.Take(2))}
}

func TestReaderRequiresExactlyItsFields(t *testing.T) {
	b := binary.AppendUvarint(binary.AppendVarint([]byte{7}, math.MinInt64), math.MaxUint64)
	b = append(binary.AppendUvarint(b, 300), "\x03abcde"...)
	r := Reader{Rest: b}
	require.Equal(t, []any{byte(7), int64(math.MinInt64), uint64(math.MaxUint64), uint64(300), "abc", "de"}, readAll(&r))
	require.NoError(t, r.Finish())

	for n := range b {
		r = Reader{Rest: b[:n]}
		readAll(&r)
		require.ErrorIs(t, r.Err, ErrMalformed, "%d bytes", n)
	}
	r = Reader{Rest: append(b, 0)}
	readAll(&r)
	require.NoError(t, r.Err)
	require.ErrorIs(t, r.Finish(), ErrMalformed)
}

func TestOnlyMinimalUvarintRejectsPadding(t *testing.T) {
	r := Reader{Rest: []byte{0x83, 0, 0, 0x83, 0}}
	require.Equal(t, []uint64{3, 0}, []uint64{r.Uvarint(), r.MinimalUvarint()})
	require.NoError(t, r.Err)
	require.Zero(t, r.MinimalUvarint())
	require.ErrorIs(t, r.Err, ErrMalformed)
}

func TestFailedReaderKeepsItsFirstErrorAndReturnsZero(t *testing.T) {
	r, first := Reader{Rest: []byte{1, 1, 1, 1, 1, 1, 1, 1}}, errors.New("first")
	r.Fail(first)
	require.Equal(t, []any{byte(0), int64(0), uint64(0), uint64(0), "", ""}, readAll(&r))
	require.Equal(t, first, r.Finish())
}

func TestReaderDoesNotAllocate(t *testing.T) {
	require.Zero(t, testing.AllocsPerRun(10, func() {
		r := Reader{Rest: []byte{1, 2, 1, 'a'}}
		r.Require(r.Byte() == 1 && r.Varint() == 1 && len(r.Bytes()) == 1)
		r.Uvarint()
	}))
}
