package main

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/kafka/client"
)

// addCompletion registers shell completion for cmd and its subcommands. The argument type is derived from each
// command's usage line.
func addCompletion(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		addCompletion(sub)
	}
	switch {
	case strings.Contains(cmd.Use, "JOB"), strings.Contains(cmd.Use, "PATH"):
		cmd.ValidArgsFunction, cmd.ValidArgs = completeJobs(cmd.ValidArgs), nil
	case strings.Contains(cmd.Use, "TOPIC"):
		cmd.ValidArgsFunction = completeTopics
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if choices := choicesOf(f.Name); len(choices) > 0 {
			// Registration fails only for duplicates.
			_ = cmd.RegisterFlagCompletionFunc(f.Name, cobra.FixedCompletions(choices, cobra.ShellCompDirectiveNoFileComp))
		}
	})
}

// choicesOf returns the allowed values of an enumerated flag, or nil for other flags.
func choicesOf(flag string) []string {
	switch flag {
	case "format":
		return slices.Sorted(maps.Keys(renderers))
	case "platform":
		return platforms
	}
	s, _ := settings.Find(flag)
	return s.Choices
}

// completeJobs completes the given names, .job and .sql files and directories.
func completeJobs(names []string) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, prefix string) (found []string, _ cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		for _, name := range names {
			if strings.HasPrefix(name, prefix) {
				found = append(found, name)
			}
		}
		directive := cobra.ShellCompDirectiveNoFileComp
		files, _ := filepath.Glob(prefix + "*") // an invalid pattern matches no files
		for _, f := range files {
			if info, err := os.Stat(f); err == nil && info.IsDir() {
				found = append(found, f+string(filepath.Separator))
				directive |= cobra.ShellCompDirectiveNoSpace
			} else if strings.HasSuffix(f, program.Extension) || program.IsSQL(f) {
				found = append(found, f)
			}
		}
		return found, directive
	}
}

// completeTopics completes topic names if brokers are configured and respond within two seconds.
func completeTopics(cmd *cobra.Command, args []string, prefix string) (found []string, _ cobra.ShellCompDirective) {
	v, _, err := cli.SettingsOf(cmd).Brokers()
	if err != nil || len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	options, err := cli.ClientOptions(v)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	cl, err := client.NewKgo(options...)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	topics, _ := kadm.NewClient(cl).ListTopics(ctx) // empty on error
	for _, name := range topics.Names() {
		if strings.HasPrefix(name, prefix) {
			found = append(found, name)
		}
	}
	return found, cobra.ShellCompDirectiveNoFileComp
}
