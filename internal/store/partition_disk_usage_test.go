package store

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"
)

func TestDiskBytesCoversOneLeasedPartition(t *testing.T) {
	db, random := tempDB(t), rand.NewChaCha8([32]byte{})
	fill := func(store string, partition int32, kilobytes int) *Partition {
		p, err := db.Lease(Descriptor{Name: store, Kind: "key-value"}, partition)
		require.NoError(t, err)
		row := make([]byte, 1000)
		for i := range kilobytes {
			_, _ = random.Read(row) // incompressible
			require.NoError(t, pebbleOf(db).Set(p.key(rowKind, strconv.Itoa(i)), row, pebble.NoSync))
		}
		return p
	}
	sizes := map[*Partition]int{fill("a", 0, 200): 200_000, fill("a", 1, 600): 600_000, fill("b", 0, 400): 400_000}
	require.NoError(t, db.Checkpoint())
	for p, want := range sizes {
		n, ok := db.PartitionDiskBytes(p.Name(), p.Number())
		require.True(t, ok)
		require.InEpsilon(t, want, n, 0.1)

		p.Release()
		_, ok = db.PartitionDiskBytes(p.Name(), p.Number())
		require.False(t, ok)
	}
}
