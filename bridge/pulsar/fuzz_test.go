package pulsar

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzPosition(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		if p, err := decodePosition(data, "orders", "weir"); err == nil && data != nil {
			again, err := decodePosition(p.encode(), "orders", "weir")
			require.NoError(t, err)
			require.Equal(t, p, again)
		}
		var id, again messageID
		if id.UnmarshalText(data) == nil {
			require.NoError(t, again.UnmarshalText([]byte(id.String())))
			require.Equal(t, id, again)
		}
	}, []byte(`{"topic":"orders","subscription":"weir","partitions":[{"ledger":7,"entry":1,"index":2,"pinned":true},{}]}`), []byte("7:-1:0]"))
}
