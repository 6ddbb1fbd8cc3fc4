// Package schema implements streamrun schema, which checks a job against a schema registry. The check runs in the job's
// binary, because only its serdes have a registry client.
package schema

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/program"
)

// Command returns the streamrun schema command and its subcommands.
func Command() *cobra.Command {
	cmd := &cobra.Command{Use: "schema", Short: "Check a job's schemas against a schema registry"}
	cmd.AddCommand(checkCommand())
	return cmd
}

func checkCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "check JOB [flags] [-- the job's own flags]",
		Short: "Check that a job's schemas are compatible with the registry",
		Long: `check verifies that a job could start with its current schemas. The schemas of its output topics must be
registered or compatible with the registered ones, and it must be able to read the schemas of its input topics.
It registers nothing and needs no broker. The exit code is 0 if the check passes, so CI can run it before a deployment.

The job connects to the registry itself, so set the registry address with the job's own flag or environment variable.

` + cli.JobHelp,
		Example: `  streamrun schema check ./jobs/payments -- -registry http://registry:8081`,
		Args:    cli.OneJob,
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := program.Open(cmd.Context(), args[0], args[1:]...)
			if err != nil {
				return cli.Failed(err)
			}
			defer p.Close()
			found, err := p.CheckSchemas(cmd.Context(), args[1:]...)
			switch {
			case err != nil:
				return cli.Failed(err)
			case found.Problem != "":
				return cli.Failed(errors.New(found.Problem))
			case len(found.Topics) == 0:
				return cli.Failed(fmt.Errorf("nothing to check: no topic of %s uses a schema registry", p.Job.Topology.App))
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "schemas are compatible: %s\n", strings.Join(found.Topics, ", "))
			return cli.Failed(err)
		},
	}
}
