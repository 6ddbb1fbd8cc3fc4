package flow

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
	"github.com/weirstream/weir/window"
)

func FuzzDatabaseLogEntry(f *testing.F) {
	read := func(header []byte) (*Context, error) {
		c := &Context{}
		return c, c.ReadEntry(&kgo.Record{Headers: []kgo.RecordHeader{{Key: EntryHeader, Value: header}}})
	}
	var seed Context
	seed.Time, seed.Window, seed.Source = 5, window.Millis(0, 10), &kgo.Record{Topic: "in", Partition: 1, Offset: 2}
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		if c, err := read(data); err == nil {
			again, err := read(c.AppendEntry(nil))
			require.NoError(t, err)
			require.Equal(t, c, again)
		}
	}, seed.AppendEntry(nil))
}

func FuzzPartialStamp(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		if stamp, _, ok := ParsePartial([]kgo.RecordHeader{{Key: StampedHeader, Value: data}}); ok {
			again, _, _ := ParsePartial([]kgo.RecordHeader{{Key: StampedHeader, Value: stamp.Append(nil)}})
			require.Equal(t, stamp, again)
		}
	}, PartialStamp{PartialID{1, 2}, 300}.Append(nil))
}
