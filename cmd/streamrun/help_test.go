package main

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/streamruntest"
)

// TestHelpTranscript compares the help text with its golden file and checks that the file covers every command.
func TestHelpTranscript(t *testing.T) {
	streamruntest.Transcript(t, "help.txt", nil)
	text, err := os.ReadFile("testdata/help.txt")
	require.NoError(t, err)
	var each func(*cobra.Command)
	each = func(c *cobra.Command) {
		require.Contains(t, string(text), "$ "+c.CommandPath()+" --help\n")
		for _, sub := range c.Commands() {
			each(sub)
		}
	}
	root := rootCommand()
	root.InitDefaultCompletionCmd()
	each(root)
	require.NotContains(t, strings.ToLower(string(text)), "unknown")
}
