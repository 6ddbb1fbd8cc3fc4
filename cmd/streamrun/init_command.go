package main

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/scaffold"
)

// starter is the job that init writes. It is an ordinary package, so that it is compiled, vetted and tested with Weir.
//
//go:embed starter/main.go starter/main_test.go starter/orders.jsonl starter/Dockerfile
var starter embed.FS

const initNextSteps = `
In that directory, test the job and run it:

  go test .
  streamrun dev . --once --load 'orders=orders.jsonl?key=customer'

To build an image, or on another machine, first copy Weir and its dependencies into the module:

  GOWORK=off go mod vendor
`

func initCommand() *cobra.Command {
	var clone string
	cmd := &cobra.Command{
		Use:   "init DIR",
		Short: "Create a Go module with a small job, its test and sample input",
		Long: `init writes a job that sums orders per hour, with a test, sample input, a Dockerfile and a go.mod, and runs
go mod tidy. DIR must be new or empty. The application and the module are named after it.

The module uses the first of these copies of Weir:
  the clone that --weir names
  the clone that contains the current directory, or DIR
  the version of this streamrun, if go install downloaded it
  the clone in which this streamrun was built, unless it was built with -trimpath

For a clone, go.mod has a replace directive for each of Weir's modules. Inside a Go workspace, such as a clone,
DIR also gets its own go.work, so that it builds without a change to that workspace.

To build where the clone is not available, as Docker does, first run GOWORK=off go mod vendor in DIR.`,
		Example: `  streamrun init ../shop
  streamrun init shop --weir ~/src/weir`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || args[0] == "" {
				return errors.New("expected one argument: a new or empty directory")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return cli.Failed(initJob(cmd, args[0], clone)) },
	}
	cmd.Flags().StringVar(&clone, "weir", "", "root `directory` of the clone of Weir to build against")
	return cmd
}

func initJob(cmd *cobra.Command, dir, clone string) error {
	template, err := fs.Sub(starter, scaffold.TemplateName)
	if err != nil {
		return err
	}
	library, err := scaffold.FindLibrary(clone, dir, scaffold.ThisBuild())
	if err != nil {
		return err
	}
	files, err := scaffold.Write(dir, template, library)
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "Wrote %s to %s.\nThe job uses %s.\n", strings.Join(files, ", "), dir, library)
	if err := scaffold.Tidy(cmd.Context(), dir, library, cmd.ErrOrStderr()); err != nil {
		return err
	}
	fmt.Fprint(out, initNextSteps)
	return nil
}
