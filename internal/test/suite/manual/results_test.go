package manual

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/measure/published"
)

const results published.Results = root + "/docs/results"

// The benchmarks whose result files are JSON lines have this test too.
func TestPublishedFigures(t *testing.T) {
	files, err := filepath.Glob(string(results) + "/runs/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".txt")
		results.Section(t, name, results.Recorded(t, name))
	}
}
