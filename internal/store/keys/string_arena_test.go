package keys

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestArenaReservesMemoryInProportionToItsStrings(t *testing.T) {
	var a Arena
	var want, got []string
	used := 0
	for i := range 5000 {
		key := strings.Repeat(string(rune('a'+i%26)), i%100)
		want, got = append(want, key), append(got, a.Copy([]byte(key)))
		used += len(key)
		require.LessOrEqual(t, len(a.free), min(64+2*used, 16<<10))
	}
	require.Equal(t, want, got)
}
