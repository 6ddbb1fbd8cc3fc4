package store

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTimerHeadersGolden(t *testing.T) {
	const format1 = "\xd0\x0f\x3c\x00"
	timer := NewTimer("t", WallTime)
	for stored, headers := range map[string][]kgo.RecordHeader{
		format1:                                  nil,
		format1 + "\x01\x0ecorrelation-id\x04id": {{Key: "correlation-id", Value: []byte("id")}},
	} {
		want := &timerCell{timer: timer, at: 1000, period: 60, headers: encodeTimerHeaders(headers)}
		encoded, err := want.encode(nil)
		require.NoError(t, err)
		require.Equal(t, stored, string(encoded))
		got, err := timer.decode("", []byte(stored))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestTimerHeadersAreBounded(t *testing.T) {
	var all []kgo.RecordHeader
	for i := range byte(40) {
		all = append(all, kgo.RecordHeader{Key: "correlation-id", Value: []byte{i}})
	}
	encoded := encodeTimerHeaders(all)
	got, err := decodeTimerHeaders(encoded)
	require.NoError(t, err)
	require.Equal(t, all[40-maxTimerHeaders:], got)
	_, err = decodeTimerHeaders(encoded[:len(encoded)-1])
	require.Error(t, err)
}
