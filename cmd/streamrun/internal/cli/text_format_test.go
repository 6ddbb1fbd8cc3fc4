package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPrintable(t *testing.T) {
	for text, want := range map[string]string{
		"Zoë\tand José": "Zoë\tand José",
		"👨‍🔬 ✅":         "👨‍🔬 ✅",
		"":              `""`,
		"a\x00":         "61 00",
		"\x1b[32mgreen": "1b 5b 33 32 6d 67 72 65 65 6e",
		"\u202eabc":     "e2 80 ae 61 62 63", // right-to-left override
		"\xff":          "ff",
	} {
		require.Equal(t, want, Printable([]byte(text)))
	}
	require.Equal(t, "none", Printable(nil))
}
