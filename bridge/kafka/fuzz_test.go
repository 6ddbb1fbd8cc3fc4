package kafka

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzPosition(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		if p, err := decodePosition(data, "orders"); err == nil && data != nil {
			again, err := decodePosition(p.encode(), "orders")
			require.NoError(t, err)
			require.Equal(t, p, again)
		}
	}, []byte(`{"topic":"orders","id":"a","partitions":[{"offset":7,"epoch":1},{"offset":0}]}`))
}
