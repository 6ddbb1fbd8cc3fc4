package store

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

// rowSizeLog is a compacted changelog that keeps only sizes.
type rowSizeLog map[string]int

func (l rowSizeLog) Append(key string, value []byte, _ int64) {
	if l[key] = len(value); value == nil {
		delete(l, key)
	}
}

func TestChunkedHistoryMatchesSingleRow(t *testing.T) {
	const retention = 100
	p, err := tempDB(t).Lease(Descriptor{Name: "history", Kind: Versions, TTL: retention}, 0)
	require.NoError(t, err)
	defer p.Release()
	log, key, random := rowSizeLog{}, []byte("k"), rand.New(rand.NewPCG(3, 4))
	s, err := OpenVersioned(p, log, serde.String)
	require.NoError(t, err)
	var model []Version[string]
	put := func(v Version[string]) {
		r, err := s.Put(key, v, v.Carried-retention)
		require.NoError(t, err)
		s.Touch(r)
		model = insertVersion(model, v)
	}
	for now := int64(1); now <= 1000; now++ {
		put(Version[string]{Value: fmt.Sprintf("%01000d", now), Time: now + 20 - random.Int64N(80), Carried: now, Deleted: now%7 == 0})
		at, want := now-random.Int64N(retention), Version[string]{Deleted: true}
		for _, v := range model {
			if v.Time <= at && v.Carried <= at {
				want = v
			}
		}
		got, err := s.AsOf(key, at, at)
		require.NoError(t, err)
		require.Equal(t, want.Deleted, got == nil)
		require.True(t, got == nil || got.Value == want.Value)
		if random.IntN(20) > 0 {
			continue
		}
		require.NoError(t, s.Flush(now, nil))
		s.Committed(now, Position{Offset: now})
		if now%2 == 0 {
			evict(t, s)
		}
		require.Less(t, len(log), 25, "obsolete chunks are deleted")
		for _, size := range log {
			require.LessOrEqual(t, size, maxRowBytes)
		}
	}
	require.Greater(t, len(log), 3)

	put(Version[string]{Time: 2000, Carried: 1000, Deleted: true})
	r, _, err := s.Due(Expiry, math.MaxInt64-1)
	require.NoError(t, err)
	s.Remove(r)
	require.NoError(t, s.Flush(2000, nil))
	require.Empty(t, log, "an expired key leaves no chunks")
}

func TestHistoryGoldenBytes(t *testing.T) {
	s := historySerde[string]{serde.String}
	for want, link := range map[string]chunkLink{
		"\x00\x01\x00\x04\x01\x01v":     {}, // format 1
		"\x02\x07\x01\x00\x04\x01\x01v": {older: 7},
		"\x04\x01\x00\x04\x01\x01v":     {isChunk: true},
	} {
		h := []Version[string]{{Value: "v", Time: 2, Carried: 1, link: link}}
		encoded, err := s.Append(nil, h)
		require.NoError(t, err)
		require.Equal(t, want, string(encoded))
		decoded, err := s.Decode(encoded)
		require.NoError(t, err)
		require.Equal(t, h, decoded)
	}
}
