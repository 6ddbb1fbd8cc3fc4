package packed

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPutKeepsOldestUnwrittenCommitOfLoan(t *testing.T) {
	for name, size := range map[string]int{"same slot": 8, "larger slot": 100} {
		t.Run(name, func(t *testing.T) {
			p, key, updated := New(MinPageSize, nil), []byte("k"), make([]byte, size)
			require.True(t, p.Put("k", make([]byte, 4), 0, false, 3))
			e, ok := p.Find(key)
			require.True(t, ok)
			loan := p.Lend(key, e)
			p.EachUnwritten(func(_, _ []byte) { t.Error("visited a lent row") })
			p.MarkStale(loan)
			p.ScanUnwritten(0, 10, func(_, _ []byte) { t.Error("visited a stale row") })

			require.True(t, p.Put("k", updated, loan, false, 7))
			require.EqualValues(t, 3, p.OldestUnwritten())
			n, err := p.WriteDue(3, 10, func(_ string, row []byte, stale bool) error {
				require.Equal(t, updated, row)
				require.False(t, stale)
				return nil
			})
			require.NoError(t, err)
			require.Equal(t, 1, n)
			require.Zero(t, p.Unwritten())
		})
	}
}
