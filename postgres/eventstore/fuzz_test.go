package eventstore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
	"github.com/weirstream/weir/serde"
)

func FuzzRecordKeyAndSnapshot(f *testing.F) {
	type account struct {
		Balance int64
		Opened  time.Time
		Limits  map[string]*float64
	}
	codec, err := newSnapshotCodec[account](serde.Lossless(serde.MsgPack[account]()), 1)
	require.NoError(f, err)
	snapshot, format, err := codec.encode(account{5, time.Unix(1, 0).UTC(), map[string]*float64{"day": new(1.5)}})
	require.NoError(f, err)
	want, ok := codec.decode(snapshot, format)
	require.True(f, ok)
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		parsed := ParseID(string(data))
		for _, id := range []ID{parsed, {Tenant: string(data), Key: "k"}, {Key: string(data)}} {
			require.Equal(t, id, ParseID(id.String()))
		}
		if state, ok := codec.decode(data, format); ok {
			require.Equal(t, want, state, "the format ends in the fingerprint of this state")
		}
	}, []byte("a%2Fb%252F/c/d"), snapshot)
}
