package store

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/keyorder"
	"github.com/weirstream/weir/serde"
)

// beginCall opens a store with one map and starts a call.
func beginCall(t *testing.T, m Declared) *Pieces {
	p, err := tempDB(t).Lease(processor(m), 0)
	require.NoError(t, err)
	s, err := OpenPieces(p, discardLog{}, []Declared{m})
	require.NoError(t, err)
	s.Begin([]byte("k"), 0, 0, false)
	return s
}

func TestMapRangeOverFloatKeys(t *testing.T) {
	keys := []float64{math.NaN(), math.Inf(-1), -300, -2.5, -5e-324, math.Copysign(0, -1), 0, 5e-324, 1, 300, math.Inf(1)}
	for _, keySerde := range []serde.Serde[float64]{serde.Float64, serde.MsgPack[float64]()} {
		m := NewMap("m", keySerde, serde.Int64, 0)
		s := beginCall(t, m)
		for i, k := range keys {
			m.Put(k, int64(i))
		}
		rng := rand.New(rand.NewPCG(1, 2))
		for range 500 {
			r, want, steps := m.Range(), []int64{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10}, ""
			for range rng.IntN(4) {
				at, kind := rng.IntN(len(keys)), rng.IntN(4)
				r = []func(float64) MapRange[float64, int64]{r.From, r.After, r.Before, r.Through}[kind](keys[at])
				want = slices.DeleteFunc(want, func(i int64) bool {
					c := cmp.Compare(keys[i], keys[at])
					return []bool{c < 0, int(i) <= at, c >= 0, c > 0}[kind]
				})
				steps += fmt.Sprintf(" %d:%v", kind, keys[at])
			}
			if rng.IntN(2) == 0 {
				r = r.Backward()
				slices.Reverse(want)
			}
			got := []int64{}
			for _, v := range r.All() {
				got = append(got, v)
			}
			require.Equal(t, want, got, "%s%s", serde.Describe(keySerde), steps)
		}
		require.NoError(t, s.End())
	}
}

func TestSortedMapRangeIsSnapshotAcrossPasses(t *testing.T) {
	m := NewMap("m", serde.JSON[int64](), serde.Int64, 0)
	s := beginCall(t, m)
	var want, got []int64
	for k := int64(-20); k < 20; k += 2 {
		m.Put(k, k)
		want = append(want, k)
	}
	d := decodedRange{variable: m, decode: m.entryKey, compare: keyorder.Of(reflect.TypeFor[int64]())}
	d.eachSorted(3, m.visitor(func(k, v int64) bool {
		got = append(got, v)
		m.Put(k+9, 99)
		m.Put(k+10, 99)
		m.Delete(k + 8)
		return true
	}))
	require.Equal(t, want, got)
	require.Empty(t, s.scans)
	require.NoError(t, s.End())
}

func TestOnePassOfSortedMapRangeHas16384Entries(t *testing.T) {
	for entries, wantPasses := range map[int]int{16_384: 1, 16_385: 2} {
		m, decoded, visited := NewMap("m", serde.JSON[int64](), serde.Int64, 0), 0, 0
		beginCall(t, m)
		for k := range int64(entries) {
			m.Put(k, k)
		}
		decode := func(key string) (any, error) { decoded++; return m.entryKey(key) }
		d := decodedRange{variable: m, decode: decode, compare: keyorder.Of(reflect.TypeFor[int64]())}
		d.eachSorted(sortedEntries, m.visitor(func(int64, int64) bool { visited++; return true }))
		require.Equal(t, entries, visited)
		require.Equal(t, entries*wantPasses, decoded)
	}
}

func TestSortedMapRangeCountsTheBytesOfValues(t *testing.T) {
	for size, wantPasses := range map[int]int{sortedBytes / 3: 1, sortedBytes / 2: 2} {
		m, value, decoded := NewMap("m", serde.JSON[int64](), serde.String, 0), strings.Repeat(".", size), 0
		beginCall(t, m)
		for k := range int64(3) {
			m.Put(k, value)
		}
		decode := func(key string) (any, error) { decoded++; return m.entryKey(key) }
		d := decodedRange{variable: m, decode: decode, compare: keyorder.Of(reflect.TypeFor[int64]())}
		var got []int64
		d.eachSorted(sortedEntries, m.visitor(func(k int64, _ string) bool { got = append(got, k); return true }))
		require.Equal(t, []int64{0, 1, 2}, got)
		require.Equal(t, 3*wantPasses, decoded)
	}
}

func TestMapRangePrefixOverJSONStrings(t *testing.T) {
	m := NewMap("m", serde.JSON[string](), serde.Int64, 0)
	s := beginCall(t, m)
	for _, k := range []string{"a", "a<", "b"} {
		m.Put(k, 1)
	}
	require.Equal(t, map[string]int64{"a": 1, "a<": 1}, maps.Collect(m.Range().Prefix("a").All()))
	require.NoError(t, s.End())
}
