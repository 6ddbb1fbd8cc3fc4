package store

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestCloseAfterPanicInScan(t *testing.T) {
	db, err := Open(Options{Dir: "state", FS: vfs.NewMem()})
	require.NoError(t, err)
	p, err := db.Lease(Descriptor{Name: "rows", Kind: "key-value"}, 0)
	require.NoError(t, err)
	require.NoError(t, p.Restore([]Change{{Key: "k", Value: []byte("row")}}, Position{Offset: 1}, false))
	require.NoError(t, db.Checkpoint())
	require.Panics(t, func() { _ = p.Rows(func(_, _ []byte) error { panic("user code") }) })
	require.NoError(t, db.Close())
}
