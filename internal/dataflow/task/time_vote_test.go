package task

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/eventtime"
)

func TestTimeVote(t *testing.T) {
	const jumpTo = 300_000
	n := func(count int, times ...int64) []int64 { return slices.Repeat(times, count) }
	for name, c := range map[string]struct {
		before, bound int64
		next          []int64
		isWrong       bool
	}{
		"one record ahead":             {60_000, 0, n(5, 61_000), true},
		"within the bound":             {60_000, 300_000, n(100, 61_000), false},
		"beyond the bound":             {60_000, 200_000, n(5, 61_000), true},
		"a batch ahead":                {60_000, 0, slices.Concat(n(40, jumpTo), n(50, 61_000)), true},
		"the first record":             {eventtime.None, 0, n(9, 61_000), true},
		"a few late records":           {60_000, 0, n(20, 61_000, 61_000, jumpTo, jumpTo), false},
		"a slow clock after a silence": {60_000, 0, n(100, 270_000), false},
		"a slow clock from the start":  {eventtime.None, 0, n(50, 270_000, 270_000, 270_000, jumpTo), false},
		"an import":                    {60_000, 0, n(100, 1000), false},
		"an import after first ones":   {eventtime.None, 0, slices.Concat(n(25, jumpTo), n(100, 1000)), false},
	} {
		v, got := newTimeVote(c.before, jumpTo, c.bound), undecided
		for i := 0; i < len(c.next) && got == undecided; i++ {
			got = v.add(c.next[i])
		}
		require.Equal(t, c.isWrong, got == wrong, name)
	}
}
