package store

import (
	"log/slog"
	"math"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

// Adding or closing a row must not reload the evicted rows of its key, and rows with equal timestamps keep their order.
func TestBufferApartLoadsRowsIndividually(t *testing.T) {
	db, err := Open(Options{Dir: "state", FS: vfs.NewMem(), MemoryLimit: 4 << 20, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	p, err := db.Lease(Descriptor{Name: "waits", Kind: JoinKind}, 0)
	require.NoError(t, err)
	s, err := OpenBuffer(p, discardLog{}, serde.Int64, Wait{Apart: true}, Progress{Closed: math.MinInt64})
	require.NoError(t, err)

	const rows, each = 20_000, 20 // each is the number of rows per timestamp
	add := func(from, to int64) {
		for n := from; n < to; n++ {
			r, err := s.Add([]byte("k"), 0, n/each)
			require.NoError(t, err)
			r.Value = n
			s.Touch(r)
		}
	}
	commit := int64(0)
	evict := func() {
		commit++
		require.NoError(t, s.Flush(commit, nil))
		s.Committed(commit, Position{Offset: commit})
		_, err := s.Evict(math.MaxInt64)
		require.NoError(t, err)
		require.Zero(t, s.wb.bytes)
	}
	add(0, rows-7)
	evict()
	add(rows-7, rows) // same timestamp as some evicted rows
	require.Len(t, s.keys, 7)
	evict()

	next := int64(0)
	for more := true; more; {
		more, err = s.Close(rows, 100, func(r *Row[int64]) (bool, error) {
			require.Equal(t, next, r.Value)
			next++
			return true, nil
		})
		require.NoError(t, err)
		require.LessOrEqual(t, len(s.keys), 2*indexBatchSize)
	}
	require.EqualValues(t, rows, next)
}
