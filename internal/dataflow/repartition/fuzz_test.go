package repartition

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzLagAndLaneEntry(f *testing.F) {
	const timestamp = 1_700_000_000_000
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		checkLaneEntries(t, data)
		lag, err := parseLag(data, timestamp)
		if err != nil {
			return
		}
		require.LessOrEqual(t, lag.ProcessedUntil, int64(timestamp))
		again, err := parseLag(lag.Append(nil, timestamp), timestamp)
		require.NoError(t, err)
		if lag.ProcessedUntil == timestamp && len(lag.Behind) == 0 { // the timestamp says the same
			lag.ProcessedUntil = eventtime.None
		}
		require.Equal(t, lag, again)
	}, Lag{Behind: []int32{0, 300}, ProcessedUntil: timestamp - 5}.Append(nil, timestamp), []byte("key,value,stamp,a,1,,-,b,"),
		binary.AppendUvarint(nil, 1<<31), binary.AppendUvarint(nil, lagBase+1<<63+1<<62))
}

// checkLaneEntries makes a record of the comma-separated fields of data, in which "-" is nil. Only this process writes entries, so the
// decoder gets no other input.
func checkLaneEntries(t *testing.T, data []byte) {
	fields := bytes.Split(slices.Concat(data, []byte(",-,-")), []byte(","))
	for i, field := range fields {
		if string(field) == "-" {
			fields[i] = nil
		}
	}
	n := int64(len(data))
	r := &kgo.Record{Key: fields[0], Value: fields[1], Offset: n << 32, LeaderEpoch: int32(n - 1), Timestamp: time.UnixMilli(n - 5)}
	r.Headers = []kgo.RecordHeader{{Key: flow.CarriedHeader, Value: fields[2]}}
	var d entryDecoder
	for _, rest := range [][][]byte{fields[3:], fields} { // the decoder keeps the header keys of the previous entry
		r.Headers = r.Headers[:1]
		for ; len(rest) >= 2; rest = rest[2:] {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(rest[0]), Value: rest[1]})
		}
		entry := appendEntry(nil, Stamp{Order: -n, Watermark: eventtime.None}, r)
		require.Equal(t, entryHead{-n, eventtime.None, r.Offset, r.LeaderEpoch}, headOf(entry))
		require.Equal(t, r, d.decode(entry))
	}
}
