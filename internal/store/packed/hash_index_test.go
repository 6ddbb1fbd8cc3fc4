package packed

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestPackedIndex adds and removes slots whose hashes are identical, clustered at the end of a table, or well
// distributed.
func TestPackedIndex(t *testing.T) {
	for name, mask := range map[string]uint64{"one": 0, "last": 3 << 36, "few": 0xff << 48, "all": 1<<64 - 1} {
		t.Run(name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, mask))
			var x hashIndex
			type slot struct {
				hash uint64
				at   slotRef
			}
			var present []slot
			for n := range 60_000 {
				if grows := n < 20_000; len(present) > 0 && r.IntN(3) > 0 != grows {
					i := r.IntN(len(present))
					x.remove(present[i].hash, present[i].at)
					require.False(t, x.has(present[i].hash, present[i].at))
					present[i] = present[len(present)-1]
					present = present[:len(present)-1]
				} else {
					s := slot{r.Uint64()&mask | ^mask, makeRef(n, r.IntN(1<<slotBits))}
					x.add(s.hash, s.at)
					present = append(present, s)
				}
				if len(present) > 0 {
					s := present[r.IntN(len(present))]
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
				require.Equal(t, []int{len(present), len(present)}, []int{taken, x.taken})
				for _, s := range present {
					require.True(t, x.has(s.hash, s.at))
				}
			}
			for _, s := range present {
				x.remove(s.hash, s.at)
			}
			require.Zero(t, x.bytes)
		})
	}
}
