package store

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

type discardedLog struct{}

func (discardedLog) Append(string, []byte, int64) {}

// A timer refers to its store, and a value to its serde. All rows share those, so they are not part of a row's size.
func TestProcessorRowSizeExcludesSharedMemory(t *testing.T) {
	type order struct {
		Customer string
		Items    []string
	}
	db, err := Open(Options{Dir: "state", FS: vfs.NewMem(), MemoryLimit: 8 << 20})
	require.NoError(t, err)
	defer db.Close()
	part, err := db.Lease(Descriptor{Name: "p", Kind: Processing}, 0)
	require.NoError(t, err)
	defer part.Release()
	value, timer := NewValue("value", serde.JSON[order](), 0), NewTimer("timer", WallTime)
	s, err := OpenPieces(part, discardedLog{}, []Declared{value, timer})
	require.NoError(t, err)
	const keys = 2000
	for i := range keys {
		s.Begin(fmt.Append(nil, i), 0, 0, false)
		value.Set(order{"customer", []string{"pen", "ink"}})
		timer.Set(int64(i))
		require.NoError(t, s.End())
	}
	require.NoError(t, s.Flush(1, nil))
	require.InDelta(t, 850, s.Bytes()/keys, 300, "bytes per key")
}
