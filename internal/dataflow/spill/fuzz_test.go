package spill

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

// Only this process writes the file, so the input is the entries, separated by commas.
func FuzzSpilledEntries(f *testing.F) {
	p := newPool(f, 0)
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		const maxEntries = 100
		q, entries := p.NewQueue(), bytes.SplitN(data, []byte(","), maxEntries)
		defer q.Clear()
		for _, entry := range entries {
			require.NoError(t, q.Push(entry))
		}
		for i, want := range entries {
			got, err := q.Peek()
			require.NoError(t, err)
			require.True(t, bytes.Equal(want, got), "entry %d", i)
			q.Pop()
		}
		require.Zero(t, q.Len())
	}, []byte("a,,\x00\x00\x00\x00\x00\x00\x00\x00,"+strings.Repeat("b", 2000)+",c"), append(make([]byte, pageSize-headerSize), ",a,b"...))
}
