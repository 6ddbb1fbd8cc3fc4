package store

import (
	"math"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

func TestCachedIteratorSeesLatestWrites(t *testing.T) {
	db := openDB(t, vfs.NewMem())
	p := lease(t, db, "key-value")
	s, err := OpenKeyValue(p, discardLog{}, serde.String)
	require.NoError(t, err)
	put := storeKinds[0].put
	get := func(key string) bool {
		r, err := s.Get([]byte(key))
		require.NoError(t, err)
		return r != nil
	}
	_, err = put(s, "a", "1")
	require.NoError(t, err)
	commitAndWrite(t, s, 1)
	evict(t, s)
	_, err = put(s, "b", "1")
	require.NoError(t, err)
	commit(t, s, 2)
	require.Nil(t, p.reader, "a commit closes the iterator")
	require.False(t, get("c"))
	require.Nil(t, p.reader, "a key that was never evicted needs no read")
	s.kv.evicted.unknown = true
	require.False(t, get("c"))
	require.NotNil(t, p.reader)
	_, err = s.WriteBehind(2, math.MaxInt)
	require.NoError(t, err)
	evict(t, s)
	require.True(t, get("a"))
	require.True(t, get("b"), "b was written after the iterator was opened")
	require.False(t, get(""))

	require.NotNil(t, p.reader)
	p.Release()
	require.Nil(t, p.reader)
	evict(t, s)
	require.True(t, get("a"), "after its release a store can still be read")
	require.Nil(t, p.reader)

	p = lease(t, db, "key-value")
	s, err = OpenKeyValue(p, discardLog{}, serde.String)
	require.NoError(t, err)
	require.True(t, get("a"))
	require.NoError(t, db.Close(), "Close also closes the iterator")
}
