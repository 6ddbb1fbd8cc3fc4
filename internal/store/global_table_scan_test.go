package store

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

// A scannedTable is a global table whose values are strings. It implements GlobalSource, apart from Get.
type scannedTable[K any] struct {
	GlobalSource[K, string]
	t       *testing.T
	key     serde.Serde[K]
	scanner *GlobalScanner
	shared  int // number of rows that came from the decoded table
}

func newScannedTable[K any](t *testing.T, key serde.Serde[K], limit int64) *scannedTable[K] {
	db, err := Open(Options{Dir: "state", FS: vfs.NewMem()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) }) // fails if an iterator is open
	rows, _, err := db.OpenGlobal("table")
	require.NoError(t, err)
	return &scannedTable[K]{t: t, key: key, scanner: NewGlobalScanner(rows, key, serde.String, limit)}
}

func (s *scannedTable[K]) EachInRange(r KeyRange, yield func(K, string) bool) {
	require.NoError(s.t, s.scanner.Scan(r, func(key, value any, isShared bool) bool {
		if isShared {
			s.shared++
		}
		return yield(key.(K), value.(string))
	}))
}

func (s *scannedTable[K]) put(value string, keys ...K) {
	var changes []Change
	for _, k := range keys {
		encoded, err := s.key.Append(nil, k)
		require.NoError(s.t, err)
		changes = append(changes, Change{Key: string(encoded), Value: []byte(value)})
	}
	s.scanner.BeginWrite()
	defer s.scanner.EndWrite()
	require.NoError(s.t, s.scanner.table.Write(changes, Extent{}))
}

func (s *scannedTable[K]) rows() MapRange[K, string] { return NewGlobalHandle(s, s.key).Range() }

func keysIn[K any](r MapRange[K, string]) []K {
	keys := []K{}
	for k := range r.All() {
		keys = append(keys, k)
	}
	return keys
}

func TestGlobalRangeMatchesSortedKeys(t *testing.T) {
	integers := []int64{math.MinInt64, -300, -2, -1, 0, 1, 9, 10, 256, math.MaxInt64}
	checkGlobalRanges(t, serde.Int64, integers)
	checkGlobalRanges(t, serde.JSON[int64](), integers)
	checkGlobalRanges(t, serde.Float64, []float64{math.Inf(-1), -7.5, -0.25, 0, 0.5, 3, 1e9, math.Inf(1)})
	checkGlobalRanges(t, serde.String, []string{"", "a", "a\x00", "ab", "b", "ba", "\xff"})
}

// checkGlobalRanges compares random ranges with a filter of the sorted keys, of which the table lacks the third.
func checkGlobalRanges[K cmp.Ordered](t *testing.T, key serde.Serde[K], sorted []K) {
	for _, limit := range []int64{0, 1 << 20} {
		t.Run(fmt.Sprint(serde.Describe(key), "/", limit), func(t *testing.T) {
			table, rng := newScannedTable(t, key, limit), rand.New(rand.NewPCG(1, 0))
			stored := slices.Delete(slices.Clone(sorted), 2, 3)
			table.put("row", stored...)
			for range 300 {
				r, want := table.rows(), slices.Clone(stored)
				for range rng.IntN(4) {
					bound, kind := sorted[rng.IntN(len(sorted))], rng.IntN(4)
					r = []func(K) MapRange[K, string]{r.From, r.After, r.Before, r.Through}[kind](bound)
					want = slices.DeleteFunc(want, func(k K) bool { return []bool{k < bound, k <= bound, k >= bound, k > bound}[kind] })
				}
				if rng.IntN(2) == 0 {
					r = r.Backward()
					slices.Reverse(want)
				}
				require.Equal(t, want, keysIn(r))
			}
			require.Equal(t, limit > 0, table.shared > 0)
		})
	}
}

// Signed keys take two seeks, and JSON keys take one pass for every sortedEntries.
func TestGlobalScanIsSnapshotAcrossSeeks(t *testing.T) {
	for count, key := range map[int64]serde.Serde[int64]{10: serde.Int64, sortedEntries + 10: serde.JSON[int64]()} {
		table := newScannedTable(t, key, 0)
		var want, got []int64
		for k := range count {
			want = append(want, k-5)
		}
		table.put("old", want...)
		for k, v := range table.rows().All() {
			if len(got) == 0 {
				table.put("new", count-6, count)
			}
			require.Equal(t, "old", v)
			got = append(got, k)
		}
		require.Equal(t, want, got)
	}
}

func TestGlobalTableIsDecodedOnlyIfSmallAndScannedOften(t *testing.T) {
	table, keys := newScannedTable(t, serde.Int64, 10_000), []int64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}
	sharedAfter := func(scans int, r MapRange[int64, string]) int {
		table.shared = 0
		for range scans {
			keysIn(r)
		}
		return table.shared
	}
	table.put("small", keys...)
	require.Equal(t, 20, sharedAfter(3, table.rows()), "all but the first scan")
	table.put("changed", 1)
	require.Zero(t, sharedAfter(4, table.rows().From(10)), "a few narrow scans")
	require.NotZero(t, sharedAfter(4, table.rows().From(10)), "many narrow scans")
	table.put(strings.Repeat("x", 1000), keys...)
	require.Zero(t, sharedAfter(3, table.rows()), "over the limit")
	require.Nil(t, table.scanner.version.Load().decoded.Load())
}

func TestGlobalScanReportsErrorsAndReleasesItsIterator(t *testing.T) {
	table := newScannedTable(t, serde.Int64, 1<<20)
	table.put("row", 1, 2)
	require.Panics(t, func() { table.EachInRange(KeyRange{}, func(int64, string) bool { panic("user code") }) })

	all := func(any, any, bool) bool { return true }
	require.ErrorContains(t, table.scanner.Scan(table.rows().Prefix(1).keys, all), "do not support Prefix")
	table.scanner.decodeValue = func([]byte) (any, error) { return nil, errors.New("unreadable") }
	for range 2 { // while decoding the table, and without that
		err := table.scanner.Scan(KeyRange{}, all)
		require.ErrorContains(t, err, "unreadable")
		require.ErrorAs(t, err, new(*Error))
	}
}
