package store

import (
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/store/packed"
	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

// The input is tried as each row of a partition's metadata, and as a page of its spill file.
func FuzzMetadataAndSpillFile(f *testing.F) {
	p, err := tempDB(f).Lease(Descriptor{Name: "s", Kind: "window"}, 0)
	require.NoError(f, err)
	f.Cleanup(func() { p.Release() })
	spill := p.newSpill(packed.MinPageSize)
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		checkMetadata(t, p, data)
		page := make([]byte, packed.MinPageSize)
		size := packed.MinSlotSize + copy(page, data)%(packed.MinPageSize-packed.MinSlotSize+1)
		at, ok := spill.WritePage(page, size)
		require.True(t, ok)
		defer spill.FreePage(at)
		slots, read := len(page)/size, []byte{}
		spill.ReadPage(at, slots, size, func(_ int, slot []byte) { read = append(read, slot...) })
		require.Equal(t, page[:slots*size], read)
		require.Equal(t, read[len(read)-size:], spill.ReadSlot(at, slots-1, size))
	}, Position{Offset: 7, Wall: 8}.encode(), appendTriple(appendTriple(nil, 1, 9, 2), 1, 5, 6))
}

func checkMetadata(t *testing.T, p *Partition, row []byte) {
	set := func(key string, row []byte) {
		require.NoError(t, pebbleOf(p.db).Set(p.key(positionKind, key), row, pebble.NoSync))
	}
	if position, err := decodePosition(row); err == nil {
		again, err := decodePosition(position.encode())
		require.NoError(t, err)
		require.Equal(t, position, again)
	}
	for _, key := range []string{markKey, replayHeadKey, replayEarlierKey} {
		set(key, row)
	}
	_, _ = p.Mark()
	if summary, err := loadReplaySummary(p); err == nil && len(row) > 0 {
		head, earlier := summary.encode()
		set(replayHeadKey, head)
		set(replayEarlierKey, earlier)
		again, err := loadReplaySummary(p)
		require.NoError(t, err)
		require.Equal(t, summary, again)
	}
}
