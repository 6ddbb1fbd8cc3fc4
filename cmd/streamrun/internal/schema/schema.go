// Package schema is the command streamrun schema: jobs and schema registries. The
// job's own program does the work, since it alone has serdes that know of one.
package schema

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/program"
)

// Command is streamrun schema with its subcommands.
func Command() *cobra.Command {
	cmd := &cobra.Command{Use: "schema", Short: "Check a job's schemas against a schema registry"}
	cmd.AddCommand(checkCommand())
	return cmd
}

func checkCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "check JOB [flags] [-- the job's own flags]",
		Short: "Say whether the registry takes the schemas of a job's topics",
		Long: `check finds out whether a job could start with the schemas that its program has: whether those of the topics
that it writes are registered or compatible with what is, and whether it can read what is written to the others.
It registers nothing, and needs no broker. The exit code is 0 if all is well, which is for a build server to see
before a release.

The job talks to the registry that its program opens. A flag or a variable of the job's own says which that is.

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
				return cli.Failed(fmt.Errorf("no topic of %s has a schema in a registry: there is nothing to check", p.Job.Topology.App))
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "the schemas fit: %s\n", strings.Join(found.Topics, ", "))
			return cli.Failed(err)
		},
	}
}
