package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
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

// Every flag that a command accepts is described exactly once: in its own help, or in the help topic that it refers to.
func TestHelpListsOwnFlagsAndRefersToSharedSettings(t *testing.T) {
	help := func(args ...string) string {
		var out strings.Builder
		require.Zero(t, run(t.Context(), args, &out, &out), out.String())
		return out.String()
	}
	describes := func(text string, f *pflag.Flag) bool {
		return regexp.MustCompile(`(?m)^ +(-\w, )?--` + f.Name + ` `).MatchString(text)
	}
	// Only run and deploy accept the settings of a deployment, so each describes them itself.
	isOwnSetting := func(f *pflag.Flag) bool {
		return slices.ContainsFunc(settings.Deployment, func(s settings.Setting) bool { return s.Name == f.Name })
	}
	for _, c := range descendants(rootCommand()) {
		own := help(append(strings.Fields(c.CommandPath())[1:], "--help")...)
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if isOwnSetting(f) || f.Name != "config" && !strings.Contains(f.Usage, "; env WEIR_") {
				require.True(t, describes(own, f), "%s --%s", c.CommandPath(), f.Name)
				return
			}
			require.False(t, describes(own, f), "%s --%s", c.CommandPath(), f.Name)
			require.Contains(t, own, `See "streamrun help settings".`)
		})
	}
	shared := help("help", "settings")
	runCommand().Flags().VisitAll(func(f *pflag.Flag) {
		_, isSetting := settings.Find(f.Name)
		require.Equal(t, isSetting && !isOwnSetting(f) || f.Name == "config", describes(shared, f), f.Name)
	})
	require.Contains(t, help("__complete", "restore", "--sasl-u"), "--sasl-user", "shells still complete shared settings")
}
