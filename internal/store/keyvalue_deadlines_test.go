package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

func TestIncreasedTTLAppliesToExistingRows(t *testing.T) {
	db := tempDB(t)
	open := func(ttl int64) (*Partition, *KeyValue[string]) {
		p, err := db.Lease(Descriptor{Name: "keys", Kind: "key-value", TTL: ttl}, 0)
		require.NoError(t, err)
		s, err := OpenKeyValue(p, discardLog{}, serde.String)
		require.NoError(t, err)
		return p, s
	}
	p, s := open(10)
	r, _, err := s.Upsert([]byte("key"))
	require.NoError(t, err)
	s.Touch(r)
	commitAndWrite(t, s, 1)
	p.Release()

	p, s = open(100)
	r, _, err = s.Due(Expiry, 50)
	require.NoError(t, err)
	require.Nil(t, r)
	commitAndWrite(t, s, 1)
	p.Release()

	_, s = open(100)
	r, at, err := s.Due(Expiry, 150)
	require.NoError(t, err)
	require.NotNil(t, r)
	require.EqualValues(t, 100, at)
	s.Remove(r)
	commitAndWrite(t, s, 1)
	require.Empty(t, all(t, s))
}
