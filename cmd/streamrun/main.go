// Command streamrun develops, builds, runs and operates Weir jobs, on an embedded broker or on a Kafka cluster.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/console"
	"github.com/weirstream/weir/cmd/streamrun/internal/deadletters"
	"github.com/weirstream/weir/cmd/streamrun/internal/dev"
	"github.com/weirstream/weir/cmd/streamrun/internal/get"
	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
	"github.com/weirstream/weir/cmd/streamrun/internal/sagas"
	"github.com/weirstream/weir/cmd/streamrun/internal/schema"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/sys/version"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal terminates the process immediately
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// rootCommand returns streamrun's command tree.
func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "streamrun",
		Short:         "Develop, build, run and operate Weir stream-processing jobs",
		Version:       versionLine(),
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetVersionTemplate("{{.Version}}\n")
	addGroup := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
		for _, c := range commands {
			c.GroupID = title
		}
		root.AddCommand(commands...)
	}
	addGroup("Develop a job", initCommand(), dev.Command(), describeCommand(), buildCommand())
	addGroup("Check and run it", doctorCommand(), schema.Command(), planCommand(), runCommand(), deployCommand(), pauseCommand(),
		resumeCommand())
	addGroup("Watch it", statusCommand(), lagCommand(), tasksCommand(), topicsCommand(), monitor.TopCommand(), monitor.WhyCommand(),
		console.Command(), get.Command())
	addGroup("Back up and repair it", savepointCommand(), restoreCommand(), deadletters.Command(), stateCommand(), sagas.Command(),
		txnCommand(), resetCommand())
	root.AddCommand(versionCommand())
	addCompletion(root)
	cli.SeparateSettingsHelp(root)
	return root
}

// run executes a command line and returns its exit code.
func run(ctx context.Context, args []string, out, errOut io.Writer) int {
	root := rootCommand()
	root.SetArgs(args)
	root.SetOut(out)
	root.SetErr(errOut)
	cmd, err := root.ExecuteContextC(ctx)
	var exit command.Exit
	var source program.SourceError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return int(exit)
	case errors.As(err, &source): // as a compiler prints it, so that editors find the position
		fmt.Fprintln(errOut, source)
		return cli.ExitFailed
	case cli.IsFailure(err):
		fmt.Fprintf(errOut, "\nerror: %v\n%s", err, missingACLHint(cmd, err))
		if errors.Is(err, errInconclusive) {
			return exitInconclusive
		}
		return cli.ExitFailed
	}
	fmt.Fprintf(errOut, "error: %v\nSee \"%s --help\".\n", err, cmd.CommandPath())
	return cli.ExitUsage
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the streamrun version",
		Args:  cobra.NoArgs,
		Run:   func(cmd *cobra.Command, _ []string) { fmt.Fprintln(cmd.OutOrStdout(), versionLine()) },
	}
}

// versionLine returns the Weir version, Go version and platform, for use in bug reports.
func versionLine() string {
	return fmt.Sprintf("streamrun %s, %s, %s/%s", version.Weir(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
