package flow

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/window"
)

func TestEntryRoundTrip(t *testing.T) {
	for _, want := range []Context{
		{},
		{Time: -1},
		{Time: math.MinInt64 + 1, Window: window.Millis(math.MinInt64, math.MaxInt64)},
		{Time: 59_999, Window: window.Millis(0, 60_000)},
		{Time: 7, Source: &kgo.Record{Topic: "in", Partition: math.MaxInt32, Offset: math.MaxInt64}},
	} {
		rec := &kgo.Record{Key: []byte{}, Headers: []kgo.RecordHeader{{Key: EntryHeader, Value: want.AppendEntry(nil)}, {Key: "own"}}}
		want.Headers, want.Deleted = rec.Headers[1:], true
		var got Context
		require.NoError(t, got.ReadEntry(rec))
		require.Equal(t, want, got)
	}
}

func TestCorruptEntryIsRejected(t *testing.T) {
	c := Context{Time: 1 << 40, Window: window.Millis(5, 1<<50), Source: &kgo.Record{Topic: "in", Partition: 300, Offset: 1 << 40}}
	whole := c.AppendEntry(nil)
	read := func(value []byte) error {
		var got Context
		return got.ReadEntry(&kgo.Record{Headers: []kgo.RecordHeader{{Key: EntryHeader, Value: value}}})
	}
	require.NoError(t, read(whole))
	for n := range len(whole) - len("in") {
		require.Error(t, read(whole[:n]), "%d bytes", n)
	}
	require.ErrorContains(t, read([]byte{0x80}), "newer version")
	require.ErrorContains(t, read(append((&Context{}).AppendEntry(nil), 0)), "corrupt")
	require.ErrorContains(t, new(Context).ReadEntry(&kgo.Record{}), "not written by this application")
}
