package state

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/serde"
)

// TestCommonHeaders packs rows whose headers recur, and some whose headers never do.
func TestCommonHeaders(t *testing.T) {
	var c commonHeaders
	encode := func(n int, hs ...kgo.RecordHeader) []byte {
		row, err := appendRow(nil, &Row[int64]{Value: int64(n), Time: int64(n) * 1e10, Headers: hs}, false, serde.Int64)
		require.NoError(t, err)
		return row
	}
	same := func(row []byte) (saved int) {
		whole, short := string(row), string(c.short(row))
		require.Equal(t, whole, string(c.whole([]byte(short))))
		require.Equal(t, whole, string(row), "a row is not changed where it stands")
		return len(whole) - len(short)
	}
	source := func(of string) kgo.RecordHeader { return kgo.RecordHeader{Key: "source", Value: []byte(of)} }

	require.Zero(t, same(encode(1)), "it has no headers")
	require.Zero(t, same(encode(2, source("web"))), "they are new")
	for n := range 5 {
		require.Equal(t, 11, same(encode(n, source("web"))))
		require.Zero(t, same(encode(n, source("web"), kgo.RecordHeader{Key: "trace", Value: fmt.Append(nil, n)})))
	}
	require.Len(t, c.blocks, 1, "headers that never recur have no number")
	for n := range 2 * mostCommon {
		same(encode(n, source(fmt.Sprint(n))))
		same(encode(n, source(fmt.Sprint(n))))
	}
	require.Len(t, c.blocks, mostCommon)
	require.Equal(t, 11, same(encode(7, source("web"))))
	require.Zero(t, same(encode(7, source(fmt.Sprint(2*mostCommon-1)))), "there are no more numbers")
	long := encode(7, source(string(make([]byte, mostShared))))
	require.Zero(t, same(long)+same(long))
}

func TestSlot(t *testing.T) {
	for _, keys := range []int{0, 1, 127, 128, 1000} {
		for _, rows := range []int{0, 1, 127, 128, 3000} {
			key, row := string(make([]byte, keys)), make([]byte, rows)
			slot := make([]byte, slotSize(key, row))
			setKey(slot, key)
			setRow(slot, row)
			k, r := split(slot)
			require.Len(t, k, keys)
			require.Len(t, r, rows)
		}
	}
}
