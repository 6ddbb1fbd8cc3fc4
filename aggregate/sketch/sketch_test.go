package sketch_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/aggregate/sketch"
	"github.com/weirstream/weir/serde"
)

// sketches holds both sketch types as struct fields, as an application would.
type sketches struct {
	Set       sketch.Set
	Quantiles sketch.Quantiles
}

var ofBoth = aggregate.All(
	aggregate.Into(func(b *sketches) *sketch.Set { return &b.Set }, sketch.Distinct(strconv.Itoa)),
	aggregate.Into(func(b *sketches) *sketch.Quantiles { return &b.Quantiles }, sketch.Distribution(func(n int) int { return n })),
)

func encode(t *testing.T, b sketches) []byte {
	s, err := serde.Default[sketches]()
	require.NoError(t, err)
	data, err := s.Append(nil, b)
	require.NoError(t, err)
	return data
}

// The documented accuracy must hold after any splitting, merging and serialization, and equal inputs must encode to
// equal bytes.
func TestEstimatesWithinErrorBounds(t *testing.T) {
	s, err := serde.Default[sketches]()
	require.NoError(t, err)
	for _, n := range []int{0, 1, 10, 500, 30_000} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(1, uint64(n)))
			var whole, merged sketches
			var part sketches
			for i, v := range rng.Perm(n) {
				whole = ofBoth.Add(whole, v+1, 0)
				part = ofBoth.Add(part, v+1, 0)
				if i%7000 == 100 {
					merged, part = ofBoth.Join(merged, part), sketches{}
				}
			}
			merged = ofBoth.Merge(merged, part)
			require.Equal(t, encode(t, whole), encode(t, merged))
			back, err := s.Decode(encode(t, merged))
			require.NoError(t, err)
			for _, b := range []sketches{whole, merged, back} {
				require.InEpsilon(t, n+1, b.Set.Count()+1, 0.03)
				require.EqualValues(t, n, b.Quantiles.Count())
				for _, p := range []float64{0, 0.5, 0.99, 1} {
					if n == 0 {
						require.True(t, math.IsNaN(b.Quantiles.At(p)))
						continue
					}
					require.InEpsilon(t, 1+math.Floor(p*float64(n-1)), b.Quantiles.At(p), 0.0101, "%v", p)
				}
			}
			require.True(t, math.IsNaN(whole.Quantiles.At(2)))
		})
	}
}

// Sessions rely on this to stay unchanged when a user function fails after a merge.
func TestJoinDoesNotModifyArguments(t *testing.T) {
	for _, n := range []int{3, 20_000} {
		var a, b sketches
		for i := range n {
			a, b = ofBoth.Add(a, i, 0), ofBoth.Add(b, -i-1, 0)
		}
		before := [][]byte{encode(t, a), encode(t, b)}
		ofBoth.Add(ofBoth.Join(a, b), 1e9, 0)
		require.Equal(t, before, [][]byte{encode(t, a), encode(t, b)})
	}
}

func TestDistributionHandlesNaNAndInfinity(t *testing.T) {
	d := sketch.Distribution(func(n float64) float64 { return n })
	require.Panics(t, func() { d.Add(sketch.Quantiles{}, math.Inf(-1), 0) })
	q := d.Add(d.Add(sketch.Quantiles{}, math.NaN(), 0), 0, 0)
	require.EqualValues(t, 1, q.Count())
	require.Zero(t, q.At(0.5))
	require.Error(t, sketch.Distinct[int, string](nil).Err())
	require.Error(t, sketch.Distribution[int, int](nil).Err())
}

func TestTruncatedSketchIsRejected(t *testing.T) {
	var b sketches
	for i := range 300 {
		b = ofBoth.Add(b, i, 0)
	}
	set, err := b.Set.MarshalBinary()
	require.NoError(t, err)
	quantiles, err := b.Quantiles.MarshalBinary()
	require.NoError(t, err)
	for i := 1; i < len(set); i++ {
		require.Error(t, new(sketch.Set).UnmarshalBinary(set[:i]))
	}
	for i := 1; i < len(quantiles); i++ {
		require.Error(t, new(sketch.Quantiles).UnmarshalBinary(quantiles[:i]))
	}
}
