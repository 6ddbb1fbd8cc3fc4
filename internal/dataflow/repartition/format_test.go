package repartition

import (
	"cmp"
	"encoding/hex"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

var someProgress = []Progress{
	{Progress: eventtime.Progress{Task: 0, Tasks: 12, Watermark: 10, Idle: true}, Order: eventtime.Infinite, CaughtUp: true},
	{Progress: eventtime.Progress{Task: 1, Tasks: 12, Watermark: 20}, Order: 25},
	{Progress: eventtime.Progress{Task: 9, Tasks: 12, Watermark: 10, Idle: true}, Order: eventtime.Infinite, CaughtUp: true},
	{Progress: eventtime.Progress{Task: 10, Tasks: 12, Watermark: eventtime.None}, Order: 3},
	{Progress: eventtime.Progress{Task: 11, Tasks: 12, Watermark: eventtime.Infinite}, Order: eventtime.Infinite, Final: 30},
}

func TestStoredBytes(t *testing.T) {
	require.Equal(t, "00030a14", hex.EncodeToString(Stamp{Writer: 3, Order: 105, Watermark: 90}.Append(nil, 100)))
	require.Equal(t, "02000c02"+"071400020001"+"00280a0100", hex.EncodeToString(ProgressRecord{Writers: someProgress[:3]}.Append(nil)))
	require.Equal(t, "02010c01"+"07140000", hex.EncodeToString(ProgressRecord{Repeated, someProgress[:1]}.Append(nil)))
	require.Equal(t, "0202", hex.EncodeToString(ProgressRecord{Occasion: Request}.Append(nil)))
	require.Equal(t, "020406080a0c0e", hex.EncodeToString([]byte(Position{1, Rank{2, 3, 4}, 5, 6, 7}.Encode())))
}

func TestProgressRoundTrip(t *testing.T) {
	value := ProgressRecord{Writers: someProgress}.Append(nil)
	got, err := ParseProgress(value, nil)
	require.NoError(t, err)
	require.ElementsMatch(t, someProgress, got.Writers)
	for n := range value {
		_, err = ParseProgress(value[:n], nil)
		require.Error(t, err, "%d bytes", n)
	}
	_, err = ParseProgress([]byte{Format + 1}, nil)
	require.ErrorContains(t, err, "watermark record has version 3")
}

func TestSizesWith1024Writers(t *testing.T) {
	var entries []Progress
	for w := range int32(1024) {
		entries = append(entries, Unordered(eventtime.Progress{Task: w, Tasks: 1024, Watermark: 1e12}))
	}
	value := ProgressRecord{Writers: entries}.Append(nil)
	require.Less(t, len(value), 160)
	got, err := ParseProgress(value, nil)
	require.NoError(t, err)
	require.Equal(t, entries, got.Writers)

	meta := checkpoint.Meta{Order: Position{1e12, Rank{1e12, 1023, 1e12}, 1e12, eventtime.Infinite, 1000}.Encode()}
	text, err := meta.Encode()
	require.NoError(t, err)
	require.Less(t, len(text), 100)
	decoded, err := checkpoint.DecodeMeta(text)
	require.NoError(t, err)
	require.Equal(t, meta, decoded)
}

// Whatever decodes must survive another round trip, and nothing may panic.
func FuzzFormat2(f *testing.F) {
	f.Add([]byte(firstFormatRecord))
	f.Add(ProgressRecord{Writers: someProgress}.Append(nil))
	f.Add(Stamp{Writer: 1, Order: eventtime.None, Watermark: eventtime.None}.Append(nil, 7))
	f.Add([]byte(Start.Encode()))
	f.Fuzz(func(t *testing.T, b []byte) {
		if record, err := ParseProgress(b, nil); err == nil && len(record.Writers) > 0 && b[0] == Format {
			entries := record.Writers
			slices.SortFunc(entries, func(a, b Progress) int { return cmp.Compare(a.Task, b.Task) })
			entries = slices.CompactFunc(entries, func(a, b Progress) bool { return a.Task == b.Task })
			again, err := ParseProgress(ProgressRecord{Writers: entries}.Append(nil), nil)
			require.NoError(t, err)
			require.ElementsMatch(t, entries, again.Writers)
		}
		r := &kgo.Record{Timestamp: time.UnixMilli(7), Headers: []kgo.RecordHeader{{Key: flow.StampedHeader, Value: b}}}
		if stamp, _, err := parseStamp(r); err == nil {
			r.Headers[0].Value = stamp.Append(nil, 7)
			again, _, err := parseStamp(r)
			require.NoError(t, err)
			require.Equal(t, stamp, again)
		}
		if at, err := ParsePosition(string(b)); err == nil {
			again, err := ParsePosition(at.Encode())
			require.NoError(t, err)
			require.Equal(t, at, again)
		}
	})
}
