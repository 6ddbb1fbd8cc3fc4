package live

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestDocumentedScreensMatchLiveView checks that the screens in docs/guides/local-development.md have the headings that the
// live view renders. The numbers may differ.
func TestDocumentedScreensMatchLiveView(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		return string(text)
	}
	recorded, drawn := read("../../../../docs/guides/local-development.md"), read("testdata/panel.txt")
	heading := regexp.MustCompile(`^([A-Z]+ after|[A-Z][A-Za-z ]*?(  |$|[:-])|! )`)
	found := map[string]bool{}
	for _, screen := range regexp.MustCompile("(?s)```text\n(.*?)```").FindAllStringSubmatch(recorded, -1) {
		inJobOutput := false
		for line := range strings.SplitSeq(screen[1], "\n") {
			h := heading.FindString(line)
			if inJobOutput = inJobOutput && line != ""; h == "" || inJobOutput {
				continue
			}
			require.Contains(t, drawn, "\n|"+h, "update the screens in docs/guides/local-development.md")
			found[strings.TrimSpace(h)] = true
			inJobOutput = h == "LATEST RESULTS" || h == "LOG"
		}
	}
	for _, h := range []string{
		"HEALTHY after", "PROBLEM after", "!", "Read", "Results", "Tasks", "Event time", "Commits", "LATEST RESULTS", "LOG", "Ctrl-",
	} {
		require.True(t, found[h], "%s is missing from the screens in docs/guides/local-development.md", h)
	}
}
