package state

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestPackedIndex takes slots in and out under hashes that are all alike, that crowd the end of their table, or that are far apart.
func TestPackedIndex(t *testing.T) {
	for name, mask := range map[string]uint64{"one": 0, "last": 3 << 36, "few": 0xff << 48, "all": 1<<64 - 1} {
		t.Run(name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, mask))
			var x packedIndex
			type slot struct {
				hash uint64
				at   spot
			}
			var there []slot
			for n := range 60_000 {
				if grows := n < 20_000; len(there) > 0 && r.IntN(3) > 0 != grows {
					i := r.IntN(len(there))
					x.remove(there[i].hash, there[i].at)
					require.False(t, x.has(there[i].hash, there[i].at))
					there[i] = there[len(there)-1]
					there = there[:len(there)-1]
				} else {
					s := slot{r.Uint64()&mask | ^mask, spotOf(n, r.IntN(1<<placeBits))}
					x.add(s.hash, s.at)
					there = append(there, s)
				}
				if len(there) > 0 {
					s := there[r.IntN(len(there))]
					require.True(t, x.has(s.hash, s.at))
				}
				if n%5_000 != 0 {
					continue
				}
				bytes, taken := 0, 0
				for i := range x.tables {
					bytes += len(x.tables[i].b)
					taken += x.tables[i].taken
				}
				require.EqualValues(t, bytes, x.bytes)
				require.Equal(t, []int{len(there), len(there)}, []int{taken, x.taken})
				for _, s := range there {
					require.True(t, x.has(s.hash, s.at))
				}
			}
			for _, s := range there {
				x.remove(s.hash, s.at)
			}
			require.Zero(t, x.bytes)
		})
	}
}
