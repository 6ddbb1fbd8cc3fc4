package fields

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzJSONTag(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		name, options := parseJSONTag(string(data))
		require.True(t, utf8.ValidString(name))
		sameName, sameOptions := parseJSONTag(name + "," + strings.Join(options, ","))
		require.Equal(t, []any{name, options}, []any{sameName, sameOptions})
	}, []byte("id,omitempty,string"), []byte(`a'b,format:'x,y',é`))
}
