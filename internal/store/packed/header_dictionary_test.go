package packed

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/store/rowcodec"
)

func TestHeaderDictCompressesRecurringHeaders(t *testing.T) {
	var c headerDict
	encode := func(n int, hs ...kgo.RecordHeader) []byte {
		row := binary.AppendVarint([]byte{rowcodec.Version, 0}, int64(n)*1e10)
		if len(hs) > 0 {
			row[1] |= rowcodec.HasHeaders
			row = rowcodec.AppendHeaders(row, hs)
		}
		return binary.BigEndian.AppendUint64(row, uint64(n))
	}
	roundTrip := func(row []byte) (saved int) {
		whole, short := string(row), string(c.compress(row))
		require.Equal(t, whole, string(c.expand([]byte(short))))
		require.Equal(t, whole, string(row), "the input must not be modified")
		return len(whole) - len(short)
	}
	source := func(of string) kgo.RecordHeader { return kgo.RecordHeader{Key: "source", Value: []byte(of)} }

	require.Zero(t, roundTrip(encode(1)), "row without headers")
	require.Zero(t, roundTrip(encode(2, source("web"))), "first occurrence of the headers")
	for n := range 5 {
		require.Equal(t, 11, roundTrip(encode(n, source("web"))))
		require.Zero(t, roundTrip(encode(n, source("web"), kgo.RecordHeader{Key: "trace", Value: fmt.Append(nil, n)})))
	}
	require.Len(t, c.blocks, 1, "unique headers get no ID")
	for n := range 2 * maxDictEntries {
		roundTrip(encode(n, source(fmt.Sprint(n))))
		roundTrip(encode(n, source(fmt.Sprint(n))))
	}
	require.Len(t, c.blocks, maxDictEntries)
	require.Equal(t, 11, roundTrip(encode(7, source("web"))))
	require.Zero(t, roundTrip(encode(7, source(fmt.Sprint(2*maxDictEntries-1)))), "the dictionary is full")
	long := encode(7, source(string(make([]byte, maxDictEntryBytes))))
	require.Zero(t, roundTrip(long)+roundTrip(long))
}
