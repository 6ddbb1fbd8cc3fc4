package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The count includes imports, comments and blank lines. The chaos test is in postgres/internal/test/checkout.
func TestFlowHasFewerThan120Lines(t *testing.T) {
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	lines := 0
	for _, name := range files {
		if name != "participants.go" && !strings.HasSuffix(name, "_test.go") {
			source, err := os.ReadFile(name)
			require.NoError(t, err)
			lines += strings.Count(string(source), "\n")
		}
	}
	require.Positive(t, lines)
	require.Less(t, lines, 120)
}
