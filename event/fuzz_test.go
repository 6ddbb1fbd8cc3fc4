package event_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/internal/test/kit/fuzztest"
	"github.com/weirstream/weir/stream"
)

// The input is tried as a value, and as headers with one KEY=VALUE per line.
func FuzzUnionAndEnvelope(f *testing.F) {
	seed, _ := changes.Append(nil, paid{}) // other tests check the encoding
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		_, _ = changes.Decode(data)
		var headers stream.Headers
		for line := range bytes.SplitSeq(data, []byte("\n")) {
			key, value, _ := bytes.Cut(line, []byte("="))
			headers = append(headers, stream.Header{Key: string(key), Value: value})
		}
		meta, err := event.Read(headers)
		if err != nil {
			return
		}
		for _, written := range []stream.Headers{meta.Headers(), meta.CloudEvents()} {
			again, err := event.Read(written)
			require.NoError(t, err)
			require.Equal(t, meta, again)
		}
	}, seed, []byte("event-id=a\naggregate-version=7\nschema-version=-2\nevent-time=2026-01-02t03:04:05.6z"),
		[]byte("ce_specversion=1.0\nce_id=a\nce_type=paid"), []byte("ce_id=a\nce_time=9999-12-31T23:00:00-02:00"))
}
