package store

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBulkBufferStaysWithinItsLimit(t *testing.T) {
	const limit = 1 << 20
	b := lease(t, tempDB(t), "key-value").Bulk(false, limit)
	for i := 0; !b.Full(); i++ {
		before := cap(b.data)
		if b.Add([]byte(strconv.Itoa(i)), make([]byte, 100+i%2*50_000)); cap(b.data) != before {
			require.LessOrEqual(t, before+cap(b.data), limit+limit/4, "both buffers are live while it grows")
		}
	}
	require.NoError(t, b.Ingest(Position{Offset: 1}))

	b.Add([]byte("large"), make([]byte, 2*limit))
	require.NoError(t, b.Ingest(Position{Offset: 2}))
	size := 0
	_, err := b.p.get("large", func(row []byte) error { size = len(row); return nil })
	require.NoError(t, err)
	require.Equal(t, 2*limit, size)
}
