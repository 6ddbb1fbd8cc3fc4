package settings

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDocumentedManifestUsesValidSettings(t *testing.T) {
	page, err := os.ReadFile("../../../docs/operations/deployment.md")
	require.NoError(t, err)
	given := regexp.MustCompile(`name: (WEIR_\w+)(?:, value: "?([^"}]+)"?\})?`).FindAllStringSubmatch(string(page), -1)
	require.NotEmpty(t, given)
	for _, g := range given {
		i := slices.IndexFunc(All, func(s Setting) bool { return s.Env() == g[1] })
		require.GreaterOrEqual(t, i, 0, "unknown setting %s", g[1])
		if g[2] != "" {
			require.NoError(t, All[i].Check(g[2]), g[0])
		}
	}
}
