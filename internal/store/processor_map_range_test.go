package store

import (
	"iter"
	"maps"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/serde"
)

// A rangeModel pairs a Map with its expected contents for two record keys.
type rangeModel[K any] struct {
	store   *Pieces
	m       *Map[K, int64]
	compare func(a, b K) int
	keys    *rapid.Generator[K]
	want    [2][]pair[K] // sorted by map key
	commit  int64
}

type pair[K any] struct {
	k K
	v int64
}

func (r *rangeModel[K]) put(recordKey int, k K, v int64) {
	r.m.Put(k, v)
	at, found := slices.BinarySearchFunc(r.want[recordKey], k, func(p pair[K], k K) int { return r.compare(p.k, k) })
	r.want[recordKey] = slices.Clone(r.want[recordKey]) // an iteration may be using the old slice
	if found {
		r.want[recordKey][at].v = v
		return
	}
	r.want[recordKey] = slices.Insert(r.want[recordKey], at, pair[K]{k, v})
}

func (r *rangeModel[K]) remove(recordKey int, k K) {
	r.m.Delete(k)
	r.want[recordKey] = slices.DeleteFunc(slices.Clone(r.want[recordKey]), func(p pair[K]) bool { return r.compare(p.k, k) == 0 })
}

// change puts or deletes a random entry.
func (r *rangeModel[K]) change(t *rapid.T, recordKey int) {
	if k := r.keys.Draw(t, "key"); rapid.Bool().Draw(t, "put") {
		r.put(recordKey, k, rapid.Int64().Draw(t, "value"))
	} else {
		r.remove(recordKey, k)
	}
}

// checkRange compares a random range with the model while the loop modifies the map.
func (r *rangeModel[K]) checkRange(t *rapid.T, recordKey int) {
	have, want := r.m.Range(), r.want[recordKey]
	keep := func(f func(K) bool) {
		want = slices.DeleteFunc(slices.Clone(want), func(p pair[K]) bool { return !f(p.k) })
	}
	for range rapid.IntRange(0, 3).Draw(t, "bounds") {
		k := r.keys.Draw(t, "bound")
		switch rapid.IntRange(0, 3).Draw(t, "kind") {
		case 0:
			have = have.From(k)
			keep(func(at K) bool { return r.compare(at, k) >= 0 })
		case 1:
			have = have.After(k)
			keep(func(at K) bool { return r.compare(at, k) > 0 })
		case 2:
			have = have.Before(k)
			keep(func(at K) bool { return r.compare(at, k) < 0 })
		case 3:
			have = have.Through(k)
			keep(func(at K) bool { return r.compare(at, k) <= 0 })
		}
	}
	if rapid.Bool().Draw(t, "backward") {
		have, want = have.Backward(), slices.Clone(want)
		slices.Reverse(want)
	}
	r.checkEntries(t, recordKey, want, have.All())
}

func (r *rangeModel[K]) checkEntries(t *rapid.T, recordKey int, want []pair[K], have iter.Seq2[K, int64]) {
	limit := rapid.IntRange(1, 200).Draw(t, "most")
	var got []pair[K]
	for k, v := range have {
		if got = append(got, pair[K]{k, v}); len(got) == limit {
			break
		}
		if rapid.IntRange(0, 4).Draw(t, "changes") == 0 {
			r.change(t, recordKey)
		}
	}
	if want = want[:min(limit, len(want))]; len(want)+len(got) > 0 {
		require.Equal(t, want, got)
	}
}

// call simulates one Process call.
func (r *rangeModel[K]) call(t *rapid.T) {
	recordKey := rapid.IntRange(0, 1).Draw(t, "of")
	before := r.want
	r.store.Begin([]byte{byte(recordKey)}, 0, 0, true)
	for range rapid.IntRange(1, 40).Draw(t, "changes") {
		r.change(t, recordKey)
	}
	r.checkRange(t, recordKey)
	if rapid.IntRange(0, 3).Draw(t, "fails") == 0 {
		r.store.Revoke()
		r.want = before
	}
	require.NoError(t, r.store.End())
}

// write commits, then writes and evicts a random number of rows.
func (r *rangeModel[K]) write(t *rapid.T) {
	r.commit++
	require.NoError(t, r.store.Flush(r.commit, nil))
	r.store.Committed(r.commit, Position{Offset: r.commit, Wall: 1})
	_, err := r.store.WriteBehind(r.commit, rapid.IntRange(0, 100).Draw(t, "written"))
	require.NoError(t, err)
	_, err = r.store.Evict(rapid.Int64Range(0, 10_000).Draw(t, "evicted"))
	require.NoError(t, err)
}

func checkRanges[K any](test *testing.T, s serde.Serde[K], keys *rapid.Generator[K], compare func(a, b K) int) {
	rapid.Check(test, func(t *rapid.T) {
		db := openDB(test, vfs.NewMem())
		r := &rangeModel[K]{m: NewMap("m", s, serde.Int64, 0), keys: keys, compare: compare}
		p, err := db.Lease(processor(r.m), 0)
		require.NoError(t, err)
		r.store, err = OpenPieces(p, discardLog{}, []Declared{r.m})
		require.NoError(t, err)
		for range rapid.IntRange(1, 12).Draw(t, "steps") {
			r.call(t)
			if rapid.Bool().Draw(t, "write") {
				r.write(t)
			}
		}
		p.Release()
		require.NoError(t, db.Close())
	})
}

func TestRangesOfNumbers(t *testing.T) {
	near := rapid.OneOf(rapid.Int64Range(-60, 60), rapid.Int64())
	checkRanges(t, serde.Int64, near, func(a, b int64) int { return compare(keys.EncodeTime(a), keys.EncodeTime(b)) })
}

func TestRangesOfStrings(t *testing.T) {
	checkRanges(t, serde.String, rapid.StringMatching(`[a-c\x00]{0,4}`), compare)
}

func TestMapRangePrefix(t *testing.T) {
	m, numbers := NewMap("m", serde.Bytes, serde.Int64, 0), NewMap("n", serde.Int32, serde.Int64, 0)
	pairs := NewMap("f", serde.JSON[[2]int](), serde.Int64, 0)
	pieces := []Declared{m, numbers, pairs}
	p, err := tempDB(t).Lease(processor(pieces...), 0)
	require.NoError(t, err)
	s, err := OpenPieces(p, discardLog{}, pieces)
	require.NoError(t, err)
	s.Begin([]byte("k"), 0, 0, false)
	for i, k := range []string{"", "a", "ab", "a\xff", "a\xff\xff", "b", "\xff", "\xff\xffz"} {
		m.Put([]byte(k), int64(i))
	}
	recordKey := func(prefix string) []int64 {
		var list []int64
		for _, v := range m.Range().Prefix([]byte(prefix)).All() {
			list = append(list, v)
		}
		return list
	}
	require.Equal(t, []int64{0, 1, 2, 3, 4, 5, 6, 7}, recordKey(""))
	require.Equal(t, []int64{1, 2, 3, 4}, recordKey("a"))
	require.Equal(t, []int64{3, 4}, recordKey("a\xff"))
	require.Equal(t, []int64{6, 7}, recordKey("\xff"))
	require.Empty(t, recordKey("c"))

	pairs.Put([2]int{1, 2}, 1)
	require.Len(t, maps.Collect(pairs.Range().Backward().All()), 1)
	require.Empty(t, maps.Collect(pairs.Range().From([2]int{}).All()))
	require.ErrorContains(t, s.End(), "store p, partition 0: cannot scan a range of map f: map keys encoded as json have no sort order")
	s.err = nil
	s.Begin([]byte("k"), 0, 0, false)
	require.Empty(t, maps.Collect(numbers.Range().Prefix(0).All()))
	require.ErrorContains(t, s.End(), "keys encoded as int32 do not support Prefix")
	s.err = nil
	require.Panics(t, func() {
		for range m.Range().All() {
			t.Fail()
		}
	})
}
