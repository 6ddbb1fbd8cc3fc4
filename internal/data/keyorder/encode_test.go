package keyorder

import (
	"bytes"
	"cmp"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

// requireOrder checks all pairs of values, each followed by bytes that would reverse their order if they counted.
func requireOrder[T cmp.Ordered](t *testing.T, ascending ...T) {
	for i, a := range ascending {
		for _, b := range ascending[i+1:] {
			require.Negative(t, bytes.Compare(append(Append(nil, a, false), 0xff, 0xff), Append(nil, b, false)), "%v, %v", a, b)
			require.Negative(t, bytes.Compare(append(Append(nil, b, true), 0xff, 0xff), Append(nil, a, true)), "%v, %v", a, b)
		}
	}
}

func TestEncodingKeepsOrder(t *testing.T) {
	type code string
	requireOrder[int64](t, math.MinInt64, -256, -1, 0, 1, 255, math.MaxInt64)
	requireOrder[int8](t, -128, 0, 127)
	requireOrder[uint64](t, 0, 1, 1<<63, math.MaxUint64)
	requireOrder(t, math.Inf(-1), -2, -math.SmallestNonzeroFloat64, 0, math.SmallestNonzeroFloat64, 1.5, math.Inf(1))
	requireOrder[code](t, "", "\x00", "\x00\x00", "\x00\xff", "\x01", "a", "a\x00", "a\x00b", "ab", "\xff")
}

func TestSpecialFloats(t *testing.T) {
	for _, descending := range []bool{false, true} {
		require.Equal(t, Append(nil, 0.0, descending), Append(nil, math.Copysign(0, -1), descending))
		for _, other := range []float64{math.Inf(-1), math.Inf(1)} {
			require.Positive(t, bytes.Compare(Append(nil, math.NaN(), descending), Append(nil, other, descending)))
		}
	}
}

func TestStoredEncoding(t *testing.T) {
	got := Append(Append(Append(nil, -2, true), 1.0, false), "a\x00", false)
	require.Equal(t, "\x80\x00\x00\x00\x00\x00\x00\x01"+"\xbf\xf0\x00\x00\x00\x00\x00\x00"+"a\x00\xff\x00\x00", string(got))
}
