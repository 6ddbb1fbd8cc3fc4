package settings

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzSettingText(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		_, _ = parsePairs(string(data))
		if n, err := ParseBytes(string(data)); err == nil {
			require.GreaterOrEqual(t, n, int64(0))
		}
	}, []byte("512MiB"), []byte("9223372036854775807GiB"), []byte("cleanup.policy=compact,delete,retention.ms=1"))
}
