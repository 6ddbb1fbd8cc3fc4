// Command streamrun develops, packs, runs and repairs jobs made with Weir: on a
// broker that it brings along, or on Kafka.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/deadletters"
	"github.com/weirstream/weir/cmd/streamrun/internal/dev"
	"github.com/weirstream/weir/cmd/streamrun/internal/get"
	"github.com/weirstream/weir/cmd/streamrun/internal/schema"
	"github.com/weirstream/weir/internal/sys/version"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // gives a second signal its usual meaning
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// rootCommand is streamrun with all its commands.
func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "streamrun",
		Short:         "Develop, pack, run and repair stream-processing jobs made with Weir",
		Version:       versionLine(),
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetVersionTemplate("{{.Version}}\n")
	root.AddCommand(
		dev.Command(), buildCommand(), runCommand(), describeCommand(),
		statusCommand(), lagCommand(), tasksCommand(), topicsCommand(), get.Command(), deadletters.Command(), schema.Command(),
		txnCommand(), resetCommand(), versionCommand(),
	)
	addCompletion(root)
	return root
}

// run is main without its process.
func run(ctx context.Context, args []string, out, errOut io.Writer) int {
	root := rootCommand()
	root.SetArgs(args)
	root.SetOut(out)
	root.SetErr(errOut)
	cmd, err := root.ExecuteContextC(ctx)
	switch {
	case err == nil:
		return 0
	case cli.IsFailure(err):
		fmt.Fprintf(errOut, "\nerror: %v\n%s", err, lacking(cmd, err))
		return cli.ExitFailed
	}
	fmt.Fprintf(errOut, "error: %v\nSee \"%s --help\".\n", err, cmd.CommandPath())
	return cli.ExitUsage
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this program",
		Args:  cobra.NoArgs,
		Run:   func(cmd *cobra.Command, _ []string) { fmt.Fprintln(cmd.OutOrStdout(), versionLine()) },
	}
}

// versionLine is what a report of a mistake must say.
func versionLine() string {
	return fmt.Sprintf("streamrun %s, %s, %s/%s", version.Weir(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
