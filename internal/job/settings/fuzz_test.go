package settings

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzSettingText(f *testing.F) {
	const secret = "s3cr3t"
	file := filepath.Join(f.TempDir(), "credentials")
	f.Setenv("AWS_PROFILE", "")
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		require.NoError(t, os.WriteFile(file, data, 0o600))
		if _, err := awsFromFile(file); err != nil {
			require.NotContains(t, err.Error(), secret)
		}
		_, _ = parsePairs(string(data))
		if n, err := ParseBytes(string(data)); err == nil {
			require.GreaterOrEqual(t, n, int64(0))
		}
	}, []byte("512MiB"), []byte("9223372036854775807GiB"), []byte("cleanup.policy=compact,delete,retention.ms=1"),
		[]byte("[other]\n[ default ]\nAWS_SECRET_ACCESS_KEY = "+secret), []byte(`{"SecretAccessKey":"a","Expiration":"`+secret+`"}`))
}
