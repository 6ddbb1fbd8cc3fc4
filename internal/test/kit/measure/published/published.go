// Package published keeps the figures of the manual equal to the result files in docs/results/runs. To publish a run, store its output
// there, and run the benchmark's TestPublishedFigures with -rewrite.
package published

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the tables and charts in docs/results")

const outdated = "it differs from its result file; run this test with -rewrite"

// Results is the path of docs/results, relative to the test's directory.
type Results string

// Run returns the results of a stored run, and the sentence that names it.
func (r Results) Run[Result any](t *testing.T, name string) (results []Result, source string) {
	file := "runs/" + name + ".jsonl"
	run, results, err := measure.ReadRun[Result](filepath.Join(string(r), file))
	require.NoError(t, err)
	require.Regexp(t, `^[0-9a-f]+$`, run.Commit, "measure a commit without local changes")
	return results, "\n" + run.String() + " These tables are generated from [that run](" + file + ").\n"
}

// Section requires text between the lines <!-- name --> and <!-- end --> of performance.md.
func (r Results) Section(t *testing.T, name, text string) {
	const page, end = "performance.md", "<!-- end -->\n"
	begin := "<!-- " + name + " -->\n"
	before, rest, hasBegin := strings.Cut(r.Read(t, page), begin)
	_, after, hasEnd := strings.Cut(rest, end)
	require.True(t, hasBegin && hasEnd, "%s has no section %s", page, name)
	r.File(t, page, before+begin+text+"\n"+end+after)
}

// File requires a file to consist of text.
func (r Results) File(t *testing.T, name, text string) {
	if *rewrite {
		require.NoError(t, os.WriteFile(filepath.Join(string(r), name), []byte(text), 0o644))
	}
	require.Equal(t, text, r.Read(t, name), "%s: %s", name, outdated)
}

// Read returns the text of a file.
func (r Results) Read(t *testing.T, name string) string {
	text, err := os.ReadFile(filepath.Join(string(r), name))
	require.NoError(t, err)
	return string(text)
}

// Readme returns the project's README on one line, so that a test finds a quoted figure wherever its lines break.
func (r Results) Readme(t *testing.T) string {
	return strings.Join(strings.Fields(r.Read(t, "../../README.md")), " ")
}
