package packed

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestPackedAgainstMap inserts and removes rows of random sizes and compares the result with a map.
func TestPackedAgainstMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	p, want := New(maxPageSize, nil), map[string]string{}
	for n := range 200_000 {
		key := fmt.Sprint("key", r.IntN(20_000))
		at, slot := p.find([]byte(key))
		row, had := want[key]
		require.Equal(t, had, slot != nil, key)
		if slot != nil {
			_, got := splitSlot(slot)
			require.Equal(t, row, string(got))
			if p.remove(at); r.IntN(2) == 0 {
				delete(want, key)
				continue
			}
		}
		size := r.IntN(60)
		if r.IntN(100) == 0 {
			size = r.IntN(5000)
		}
		row = fmt.Sprintf("%-*d", size, n)
		if want[key] = row; !p.insert(key, []byte(row), 0, 0) {
			require.Greater(t, slotSize(key, []byte(row)), slotSizes[numClasses-1])
			delete(want, key)
		}
	}
	rows := 0
	for n := range p.all {
		p.each(n, func(at slotRef, b []byte) {
			key, row := splitSlot(b)
			require.Equal(t, want[string(key)], string(row))
			found, slot := p.find(key)
			require.NotNil(t, slot)
			require.Equal(t, at, found)
			rows++
		})
	}
	require.Len(t, want, rows)
}
