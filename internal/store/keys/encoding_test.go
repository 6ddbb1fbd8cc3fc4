package keys

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTimesSortAsBytes(t *testing.T) {
	times := []int64{math.MinInt64, math.MinInt64 + 1, -1 << 40, -256, -255, -1, 0, 1, 255, 256, 1 << 40, math.MaxInt64 - 1, math.MaxInt64}
	r := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		times = append(times, int64(r.Uint64()))
	}
	keys := make([]string, 0, len(times))
	for _, ms := range times {
		require.Equal(t, ms, DecodeTime(EncodeTime(ms)+"anything"))
		keys = append(keys, EncodeTime(ms))
	}
	slices.Sort(times)
	slices.Sort(keys)
	for i, ms := range times {
		require.Equal(t, ms, DecodeTime(keys[i]))
	}
	require.Equal(t, int64(math.MinInt64), DecodeTime(""), "short input must not panic")
}
