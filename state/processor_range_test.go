package state

import (
	"iter"
	"maps"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirstream/weir/serde"
)

// A rangeModel is a map for two keys, and what it is to hold.
type rangeModel[K any] struct {
	store   *Pieces
	m       *Map[K, int64]
	compare func(a, b K) int
	keys    *rapid.Generator[K]
	held    [2][]pair[K] // in order
	commit  int64
}

type pair[K any] struct {
	k K
	v int64
}

func (r *rangeModel[K]) put(of int, k K, v int64) {
	r.m.Put(k, v)
	at, found := slices.BinarySearchFunc(r.held[of], k, func(p pair[K], k K) int { return r.compare(p.k, k) })
	r.held[of] = slices.Clone(r.held[of]) // a loop may go over it
	if found {
		r.held[of][at].v = v
		return
	}
	r.held[of] = slices.Insert(r.held[of], at, pair[K]{k, v})
}

func (r *rangeModel[K]) remove(of int, k K) {
	r.m.Delete(k)
	r.held[of] = slices.DeleteFunc(slices.Clone(r.held[of]), func(p pair[K]) bool { return r.compare(p.k, k) == 0 })
}

// change changes something, as the body of a loop may.
func (r *rangeModel[K]) change(t *rapid.T, of int) {
	if k := r.keys.Draw(t, "key"); rapid.Bool().Draw(t, "put") {
		r.put(of, k, rapid.Int64().Draw(t, "value"))
	} else {
		r.remove(of, k)
	}
}

// look compares a range, which the loop changes, with the model.
func (r *rangeModel[K]) look(t *rapid.T, of int) {
	have, want := r.m.Range(), r.held[of]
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
	r.same(t, of, want, have.All())
}

func (r *rangeModel[K]) same(t *rapid.T, of int, want []pair[K], have iter.Seq2[K, int64]) {
	most := rapid.IntRange(1, 200).Draw(t, "most")
	var got []pair[K]
	for k, v := range have {
		if got = append(got, pair[K]{k, v}); len(got) == most {
			break
		}
		if rapid.IntRange(0, 4).Draw(t, "changes") == 0 {
			r.change(t, of)
		}
	}
	if want = want[:min(most, len(want))]; len(want)+len(got) > 0 {
		require.Equal(t, want, got)
	}
}

// call is what a call of Process does.
func (r *rangeModel[K]) call(t *rapid.T) {
	of := rapid.IntRange(0, 1).Draw(t, "of")
	before := r.held
	r.store.Begin([]byte{byte(of)}, 0, 0, true)
	for range rapid.IntRange(1, 40).Draw(t, "changes") {
		r.change(t, of)
	}
	r.look(t, of)
	if rapid.IntRange(0, 3).Draw(t, "fails") == 0 {
		r.store.Revoke()
		r.held = before
	}
	require.NoError(t, r.store.End())
}

// write commits, and lets Pebble have some rows.
func (r *rangeModel[K]) write(t *rapid.T) {
	r.commit++
	require.NoError(t, r.store.Flush(r.commit, nil))
	r.store.Committed(r.commit, Position{Offset: r.commit, Wall: 1})
	_, err := r.store.WriteBehind(r.commit, rapid.IntRange(0, 100).Draw(t, "written"))
	require.NoError(t, err)
	_, err = r.store.Evict(rapid.Int64Range(0, 10_000).Draw(t, "evicted"))
	require.NoError(t, err)
}

func playRanges[K any](test *testing.T, s serde.Serde[K], keys *rapid.Generator[K], compare func(a, b K) int) {
	rapid.Check(test, func(t *rapid.T) {
		db := openDB(test, vfs.NewMem())
		r := &rangeModel[K]{m: NewMap("m", s, serde.Int64), keys: keys, compare: compare}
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
	playRanges(t, serde.Int64, near, func(a, b int64) int { return compare(string(appendSortable(nil, a)), string(appendSortable(nil, b))) })
}

func TestRangesOfStrings(t *testing.T) {
	playRanges(t, serde.String, rapid.StringMatching(`[a-c\x00]{0,4}`), compare)
}

func TestPrefixes(t *testing.T) {
	m, numbers := NewMap("m", serde.Bytes, serde.Int64), NewMap("n", serde.Int32, serde.Int64)
	pairs := NewMap("f", serde.JSON[[2]int](), serde.Int64)
	pieces := []Declared{m, numbers, pairs}
	p, err := tempDB(t).Lease(processor(pieces...), 0)
	require.NoError(t, err)
	s, err := OpenPieces(p, discardLog{}, pieces)
	require.NoError(t, err)
	s.Begin([]byte("k"), 0, 0, false)
	for i, k := range []string{"", "a", "ab", "a\xff", "a\xff\xff", "b", "\xff", "\xff\xffz"} {
		m.Put([]byte(k), int64(i))
	}
	of := func(prefix string) []int64 {
		var list []int64
		for _, v := range m.Range().Prefix([]byte(prefix)).All() {
			list = append(list, v)
		}
		return list
	}
	require.Equal(t, []int64{0, 1, 2, 3, 4, 5, 6, 7}, of(""))
	require.Equal(t, []int64{1, 2, 3, 4}, of("a"))
	require.Equal(t, []int64{3, 4}, of("a\xff"))
	require.Equal(t, []int64{6, 7}, of("\xff"))
	require.Empty(t, of("c"))

	pairs.Put([2]int{1, 2}, 1)
	require.Len(t, maps.Collect(pairs.Range().Backward().All()), 1)
	require.Empty(t, maps.Collect(pairs.Range().From([2]int{}).All()))
	require.ErrorContains(t, s.End(), "store p, partition 0: cannot look for a range of map f: keys encoded as json are not in an order")
	s.err = nil
	s.Begin([]byte("k"), 0, 0, false)
	require.Empty(t, maps.Collect(numbers.Range().Prefix(0).All()))
	require.ErrorContains(t, s.End(), "keys encoded as int32 have no prefixes")
	s.err = nil
	require.Panics(t, func() {
		for range m.Range().All() {
			t.Fail()
		}
	})
}
