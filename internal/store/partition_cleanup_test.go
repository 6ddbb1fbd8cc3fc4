package store

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/internal/store/rowcodec"
)

func rowWrittenAt(ms int64) []byte { return binary.AppendVarint([]byte{rowcodec.Version, 0}, ms) }

// sessionUntil returns the changelog record of a session that begins at time 0.
func sessionUntil(key byte, last int64) Change {
	row := binary.AppendVarint([]byte{rowcodec.Version, rowcodec.HasLast, 0}, last)
	return Change{Key: string([]byte{1, key}) + keys.EncodeTime(0), Value: row}
}

func leaseWithTTL(t *testing.T, db *DB, ttl int64) *Partition {
	p, err := db.Lease(Descriptor{Name: "ids", Kind: "key-value", TTL: ttl}, 0)
	require.NoError(t, err)
	return p
}

func storedKeys(t *testing.T, p *Partition, kind byte) (all []string) {
	require.NoError(t, p.scan(kind, "", "", func(k, _ []byte) (bool, error) {
		all = append(all, string(k))
		return true, nil
	}))
	return all
}

func neverStop() bool { return true }

func TestRestoreKeepsOneIndexEntryPerRow(t *testing.T) {
	for sessions, p := range map[bool]*Partition{false: leaseWithTTL(t, tempDB(t), 100), true: lease(t, tempDB(t), "session")} {
		rng, entries := rand.New(rand.NewPCG(1, 2)), map[string]string{}
		for round := range int64(40) {
			var changes []Change
			bulk := p.Bulk(sessions, 1<<20)
			for range 1 + rng.IntN(20) {
				ms := rng.Int64N(4)
				c := sessionUntil(byte(rng.IntN(10)), ms)
				entries[c.Key] = orderKey(ms, c.Key)
				if !sessions {
					c.Value, entries[c.Key] = rowWrittenAt(ms), indexKey(Deadline{Expiry, ms + 100}, c.Key)
				}
				if rng.IntN(3) == 0 {
					c.Value = nil
					delete(entries, c.Key)
				}
				changes = append(changes, c)
				bulk.Add([]byte(c.Key), c.Value)
			}
			if round%2 == 0 {
				require.NoError(t, bulk.Ingest(Position{Offset: round}))
			} else {
				require.NoError(t, p.Restore(changes, Position{Offset: round}, sessions))
			}
			require.Equal(t, slices.Sorted(maps.Values(entries)), storedKeys(t, p, indexKind), "round %d", round)
		}
	}
}

// The standby replicas of earlier versions have kept an entry for every record.
func TestStaleDeadlinesAreDroppedInBatches(t *testing.T) {
	for _, ttl := range []int64{100, 100_000} {
		db := tempDB(t)
		p := leaseWithTTL(t, db, 100)
		require.NoError(t, p.Restore([]Change{{Key: "live", Value: rowWrittenAt(5000)}}, Position{}, false))
		b := p.newBatch()
		for at := range int64(2 * indexBatchSize) {
			require.NoError(t, b.set(indexKind, indexKey(Deadline{Expiry, at}, "live"), nil))
			require.NoError(t, b.set(indexKind, indexKey(Deadline{Expiry, at}, fmt.Sprint(at)), nil))
		}
		require.NoError(t, b.commit(nil))
		p.Release()

		p = leaseWithTTL(t, db, ttl)
		require.NoError(t, p.DropStaleDeadlines(func() bool { return false }))
		require.InDelta(t, 3*indexBatchSize, len(storedKeys(t, p, indexKind)), 2)
		require.NoError(t, p.DropStaleDeadlines(neverStop))
		require.Equal(t, []string{indexKey(Deadline{Expiry, 5000 + ttl}, "live")}, storedKeys(t, p, indexKind))
	}
}

func TestExtendedSessionOutlivesItsEarlierIndexEntry(t *testing.T) {
	p := lease(t, tempDB(t), "session")
	closed, extended := sessionUntil('a', 10), sessionUntil('b', 11)
	require.NoError(t, p.Restore([]Change{closed, extended}, Position{}, true))
	b := p.newBatch()
	require.NoError(t, b.set(indexKind, orderKey(5, extended.Key), nil))
	require.NoError(t, b.commit(nil))

	require.NoError(t, p.dropClosedByIndex(func(last int64) bool { return last <= 10 }, neverStop))
	require.Equal(t, []string{extended.Key}, storedKeys(t, p, rowKind))
	require.Equal(t, []string{orderKey(11, extended.Key)}, storedKeys(t, p, indexKind))
}
