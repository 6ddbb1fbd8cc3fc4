package s3

import (
	"net/url"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzParameters(f *testing.F) {
	const secret = "s3cr3t"
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		p, err := parseParameters(string(data))
		if err != nil {
			require.NotContains(t, err.Error(), secret)
			return
		}
		query := url.Values{"region": {p.region}, "path-style": {strconv.FormatBool(p.pathStyle)}}
		if p.endpoint != "" {
			query.Set("endpoint", p.endpoint)
		}
		again, err := parseParameters(query.Encode())
		require.NoError(t, err)
		require.Equal(t, p, again)
	}, []byte("region=eu-west-1&endpoint=https://s3.example:9000&path-style=false"), []byte("endpoint=http://me:"+secret+"@s3.example"),
		[]byte("key="+secret))
}
