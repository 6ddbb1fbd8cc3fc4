package fileexport

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzSaveOptions(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		s, err := Parse(string(data))
		if err != nil {
			return
		}
		options := url.Values{}
		for name, column := range map[string]string{"key": s.Key, "time": s.Time} {
			if column != "" {
				options.Set(name, column)
			}
		}
		if s.Latest {
			options.Set("latest", "")
		}
		again, err := Parse(strings.TrimPrefix(s.String(), "--save ") + "?" + options.Encode())
		require.NoError(t, err)
		require.Equal(t, s, again)
	}, []byte("totals=out/a=b.CSV?key=customer%20id&time=at&latest"), []byte("t=t.jsonl?key=a&key=b;"))
}
