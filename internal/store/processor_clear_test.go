package store

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirstream/weir/serde"
)

// A clearModel pairs the maps of two record keys with their expected entries.
type clearModel struct {
	db    *DB
	ttl   time.Duration
	part  *Partition
	store *Pieces
	m     *Map[string, string]

	want, committed map[string]string // by record key and map key
	log             []Change
	logged          int // committed records
	commits, values int64
}

func (c *clearModel) Append(key string, value []byte, _ int64) {
	c.log = append(c.log, Change{Key: key, Value: slices.Clone(value)})
}

// open drops what is not committed, and restores the store as a task does.
func (c *clearModel) open(t require.TestingT) {
	var err error
	c.m, c.log, c.want = NewMap("m", serde.String, serde.String, c.ttl), c.log[:c.logged], maps.Clone(c.committed)
	c.part, err = c.db.Lease(processor(c.m), 0)
	require.NoError(t, err)
	pos, _, err := c.part.Position()
	require.NoError(t, err)
	require.NoError(t, c.part.Restore(c.log[pos.Offset:], Position{Offset: int64(c.logged)}, false))
	c.store, err = OpenPieces(c.part, c, []Declared{c.m})
	require.NoError(t, err)
	c.store.clearRows = 3
	c.part.view.Reached() // asks for the view
	c.store.Show()
}

func (c *clearModel) commit(t require.TestingT) {
	c.commits++
	require.NoError(t, c.store.Flush(c.commits, nil))
	c.logged, c.committed = len(c.log), maps.Clone(c.want)
	c.store.Committed(c.commits, Position{Offset: int64(c.logged)})
}

func (c *clearModel) put(owner, key string) {
	c.values++
	c.want[owner+key] = strconv.FormatInt(c.values, 10)
	c.m.Put(key, c.want[owner+key])
}

func entriesOf(all map[string]string, owner string) map[string]string {
	own := maps.Clone(all)
	maps.DeleteFunc(own, func(key, _ string) bool { return !strings.HasPrefix(key, owner) })
	return own
}

// step makes a random use of the map. A scan takes further steps while it runs.
func (c *clearModel) step(t *rapid.T, owner string, inScan bool) {
	key := fmt.Sprintf("%02d", rapid.IntRange(0, 11).Draw(t, "key"))
	switch rapid.IntRange(0, 5).Draw(t, "step") {
	case 0:
		c.m.Clear()
		maps.DeleteFunc(c.want, func(key, _ string) bool { return strings.HasPrefix(key, owner) })
	case 1:
		c.put(owner, key)
	case 2:
		c.m.Delete(key)
		delete(c.want, owner+key)
	case 3:
		got, _ := c.m.Get(key)
		require.Equal(t, c.want[owner+key], got)
	default:
		want, got := entriesOf(c.want, owner), map[string]string{}
		for key, value := range c.m.All() {
			got[owner+key] = value
			if !inScan {
				c.step(t, owner, true)
			}
		}
		require.Equal(t, want, got)
	}
}

func (c *clearModel) call(t *rapid.T) {
	owner, before := rapid.SampledFrom([]string{"a", "b"}).Draw(t, "owner"), maps.Clone(c.want)
	c.store.Begin([]byte(owner), rapid.Int64Range(0, 1).Draw(t, "time"), 0, true)
	for range rapid.IntRange(1, 4).Draw(t, "steps") {
		c.step(t, owner, false)
	}
	if rapid.IntRange(0, 3).Draw(t, "fails") == 0 {
		c.store.Revoke()
		c.want = before
	}
	require.NoError(t, c.store.End())
}

// fill leaves both maps full, and only in Pebble.
func (c *clearModel) fill(t *rapid.T) {
	for _, owner := range []string{"a", "b"} {
		c.store.Begin([]byte(owner), 0, 0, false)
		for i := range 10 {
			c.put(owner, fmt.Sprintf("%02d", i))
		}
		require.NoError(t, c.store.End())
	}
	c.commit(t)
	c.evict(t)
}

func (c *clearModel) evict(t *rapid.T) {
	_, err := c.store.Evict(math.MaxInt64)
	require.NoError(t, err)
}

// write also checks that the time index has exactly the entries of the rows.
func (c *clearModel) write(t *rapid.T) {
	c.commit(t)
	_, err := c.store.WriteBehind(c.commits, math.MaxInt)
	require.NoError(t, err)
	var want, got []string
	rows := 0
	require.NoError(t, c.part.Rows(func(key, row []byte) error {
		entry, ok, err := c.part.indexKeyOf(false, string(key), row)
		if rows++; ok {
			want = append(want, entry)
		}
		return err
	}))
	require.NoError(t, c.part.scan(indexKind, "", "", func(entry, _ []byte) (bool, error) {
		got = append(got, string(entry))
		return true, nil
	}))
	require.Len(t, c.want, rows)
	require.ElementsMatch(t, want, got)
}

// check compares the store with the current entries, and queries and the changelog with the committed ones.
func (c *clearModel) check(t *rapid.T) {
	rows := 0
	require.NoError(t, c.store.Each("", func(string, any) bool { rows++; return true }))
	require.Len(t, c.want, rows)
	queried, logged := map[string]string{}, map[string]string{}
	for _, owner := range []string{"a", "b"} {
		page, err := c.part.view.Select(t.Context(), Selection{Piece: "m", Key: []byte(owner)})
		require.NoError(t, err)
		for _, r := range page.Rows {
			queried[owner+string(r.Key)] = string(r.Value)
		}
	}
	require.Equal(t, c.committed, queried)
	last := map[string][]byte{}
	for _, change := range c.log[:c.logged] {
		last[change.Key[len("m\x00\x01"):]] = change.Value
	}
	for key, row := range last {
		if r := (Selected{}); row != nil {
			require.NoError(t, storedRows{}.decode(&r, row))
			logged[key] = string(r.Value)
		}
	}
	require.Equal(t, c.committed, logged)
}

func TestClearEqualsAModel(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		c := &clearModel{db: openDB(t, vfs.NewMem()), committed: map[string]string{}}
		defer c.db.Close()
		c.ttl = rapid.SampledFrom([]time.Duration{0, time.Hour}).Draw(r, "ttl")
		c.open(r)
		c.fill(r)
		r.Repeat(map[string]func(*rapid.T){
			"": c.check, "call": c.call, "another call": c.call, "fill": c.fill, "evict": c.evict, "write": c.write,
			"commit": func(t *rapid.T) { c.commit(t) },
			"flush":  func(t *rapid.T) { require.NoError(t, c.store.Flush(c.commits+1, nil)) },
			"abort":  func(t *rapid.T) { c.part.Release(); c.open(t) },
		})
	})
}

// A tombstoneCount is a changelog that counts deletions.
type tombstoneCount int

func (n *tombstoneCount) Append(_ string, value []byte, _ int64) {
	if value == nil {
		*n++
	}
}

func TestClearLoadsOneBatch(t *testing.T) {
	for _, rows := range []int{maxScanRows, maxScanRows + 1, 20 * maxScanRows} {
		list, tombstones := NewList("l", serde.String, time.Second), new(tombstoneCount)
		p, err := tempDB(t).Lease(processor(list), 0)
		require.NoError(t, err)
		s, err := OpenPieces(p, tombstones, []Declared{list})
		require.NoError(t, err)
		s.Begin([]byte("k"), 0, 0, false)
		for range rows - 1 { // one row is the counter
			list.Append("old")
		}
		require.NoError(t, s.End())
		require.NoError(t, s.Flush(1, nil))
		s.Committed(1, Position{Offset: 1})
		evict(t, s)

		s.Begin([]byte("k"), 5000, 0, true)
		list.Clear()
		require.Equal(t, maxScanRows, s.Dirty())
		list.Append("new")
		require.Equal(t, []string{"new"}, slices.Collect(list.All()))
		require.NoError(t, s.End())
		_, _, expired, err := s.Ring(EventTime, 2000, math.MaxInt)
		require.NoError(t, err)
		require.Zero(t, expired)
		require.Empty(t, s.kv.due.stale, "the index entries of hidden rows are not collected")
		require.NoError(t, s.Flush(2, nil))
		require.EqualValues(t, rows-2, *tombstones)
	}
}

func TestClearLoadsUpTo256KiB(t *testing.T) {
	const elements = 3
	for size, wantLoaded := range map[int]int{127 << 10: elements, 128 << 10: elements - 1} {
		m := NewMap("m", serde.Int64, serde.String, 0)
		p, err := tempDB(t).Lease(processor(m), 0)
		require.NoError(t, err)
		tombstones := new(tombstoneCount)
		s, err := OpenPieces(p, tombstones, []Declared{m})
		require.NoError(t, err)
		s.Begin([]byte("k"), 0, 0, false)
		for k := range int64(elements) {
			m.Put(k, string(make([]byte, size)))
		}
		require.NoError(t, s.End())
		require.NoError(t, s.Flush(1, nil))
		s.Committed(1, Position{Offset: 1})
		evict(t, s)

		s.Begin([]byte("k"), 0, 0, false)
		m.Clear()
		require.NoError(t, s.End())
		require.Equal(t, wantLoaded, s.Dirty())
		require.NoError(t, s.Flush(2, nil))
		require.EqualValues(t, elements, *tombstones)
	}
}
