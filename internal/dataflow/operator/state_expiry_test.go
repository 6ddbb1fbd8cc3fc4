package operator

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Rows expire by the watermark, but not by the infinite watermark at the end of a bounded run.
func TestExpiry(t *testing.T) {
	spec := sums("key-value")
	spec.Descriptor.TTL = (10 * time.Millisecond).Milliseconds()
	a := newAggregation(t, spec, Aggregate[string, int64, int64])
	a.pushAt(0, "old", 1)
	a.pushAt(50, "new", 2)
	a.commit(0)
	_, err := a.op.Fire(&a.ctx, 30, 100)
	require.NoError(t, err)
	require.Equal(t, []output[int64]{{key: "new", value: 2}}, a.rows())
	_, err = a.op.Fire(&a.ctx, math.MaxInt64, 100)
	require.NoError(t, err)
	require.Equal(t, []output[int64]{{key: "new", value: 2}}, a.rows())
}
