package get

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPrintedKeysCanBeLookedUp(t *testing.T) {
	for key, want := range map[string]string{
		"a b": "a b", `a\n`: `a\n`, "a\n": "weir:text:a%0A", "\x00\x01": "weir:text:%00%01", " a": "weir:text:+a",
		"a\tb": "weir:text:a%09b", "weir:text:a": "weir:text:weir%3Atext%3Aa",
	} {
		listed, err := json.Marshal(key)
		require.NoError(t, err)
		require.Equal(t, want, PrintedKey(listed))
		require.Equal(t, key, KeyParameter(want))
	}
}
