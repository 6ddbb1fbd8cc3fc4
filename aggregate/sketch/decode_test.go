package sketch

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// No sketch that Weir writes comes near the limit, so the input repeats a small one, whose counts add up.
func TestEncodedSketchMayHave128KiB(t *testing.T) {
	one, encoded := newSketch(), []byte{}
	require.NoError(t, one.Add(1))
	one.Encode(&encoded, true)
	copies := 128 << 10 / len(encoded)
	got, err := decodeQuantiles(bytes.Repeat(encoded, copies))
	require.NoError(t, err)
	require.EqualValues(t, copies, got.GetCount())
	_, err = decodeQuantiles(bytes.Repeat(encoded, copies+1))
	require.ErrorIs(t, err, errDecode)
	require.ErrorContains(t, new(Set).UnmarshalBinary(bytes.Repeat([]byte{setPrecision}, 128<<10+1)), "131073-byte input is not")
}
