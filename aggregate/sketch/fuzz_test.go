package sketch_test

import (
	"math"
	"strconv"
	"testing"

	"github.com/DataDog/sketches-go/ddsketch"
	"github.com/axiomhq/hyperloglog"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/aggregate/sketch"
)

// A sketch that decodes must be usable: it can be merged, added to, and stored again.

func FuzzQuantiles(f *testing.F) {
	g := sketch.Distribution(func(n float64) float64 { return n })
	var q sketch.Quantiles
	for _, n := range []float64{0, 1, 1.02, -3, 1e-300, 1e300} {
		q = g.Add(q, n, 0)
		data, err := q.MarshalBinary()
		require.NoError(f, err)
		require.NoError(f, new(sketch.Quantiles).UnmarshalBinary(data))
		f.Add(data)
	}
	otherAccuracy, err := ddsketch.NewDefaultDDSketch(0.1)
	require.NoError(f, err)
	data := []byte{0}
	otherAccuracy.Encode(&data, false)
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		var got, again sketch.Quantiles
		if got.UnmarshalBinary(data) != nil {
			return
		}
		require.False(t, math.IsNaN(g.Add(g.Join(q, got), 2, 0).At(0.5)))
		data, err := got.MarshalBinary()
		require.NoError(t, err)
		require.NoError(t, again.UnmarshalBinary(data))
		require.Equal(t, got.Count(), again.Count())
	})
}

func FuzzSet(f *testing.F) {
	g := sketch.Distinct(strconv.Itoa)
	set := g.Add(g.Add(sketch.Set{}, 1, 0), 2, 0)
	for _, marshal := range []func() ([]byte, error){set.MarshalBinary, hyperloglog.New16().MarshalBinary} {
		data, err := marshal()
		require.NoError(f, err)
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var got, again sketch.Set
		if got.UnmarshalBinary(data) != nil {
			return
		}
		got = g.Add(g.Join(set, got), 3, 0)
		data, err := got.MarshalBinary()
		require.NoError(t, err)
		require.NoError(t, again.UnmarshalBinary(data))
		require.Equal(t, got.Count(), again.Count())
	})
}
