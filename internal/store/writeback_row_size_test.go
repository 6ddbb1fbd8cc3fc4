package store

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/serde"
)

// The slices encode to a few bytes, like a quantile sketch of one number.
func TestCacheSizeCountsHeapThatTheEncodingDoesNotShow(t *testing.T) {
	const rows, capacity = 500, 256
	s, err := OpenWindow(lease(t, tempDB(t), "window"), discardLog{}, serde.JSON[[]int64](), windowdef.Tumbling(time.Hour), nothingClosed)
	require.NoError(t, err)
	for i := range rows {
		r, _, err := s.Upsert(0, fmt.Append(nil, i))
		require.NoError(t, err)
		r.Value = make([]int64, 1, capacity)
		s.Touch(r)
	}
	require.NoError(t, s.Flush(1, nil))
	require.InEpsilon(t, rows*capacity*8, s.Bytes(), 0.25)
}
