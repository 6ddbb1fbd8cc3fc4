package main

import (
	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/changeplan"
)

func planCommand() *cobra.Command {
	var flags *cli.Settings
	var o changeplan.Options
	cmd := &cobra.Command{
		Use:   "plan JOB [flags] [-- the job's own flags]",
		Short: "Show what a new version of a job keeps, migrates, starts empty or cannot read",
		Long: `plan compares a job with the application's state in Kafka, or with a savepoint, and changes nothing. The job makes
the same comparison when it starts. plan takes the same settings as run; with --from, brokers are optional.

Like a deployment, plan also reads the changelog of each saga, and refuses a definition that open sagas cannot follow.

The exit status is the verdict: 0 if the job can run next to the deployed version, 3 if that must be stopped first,
4 if the state needs a restore, 5 if it needs a backfill, and 1 if the job is refused or the comparison failed.

` + cli.JobHelp,
		Example: `  streamrun plan ledger.job --brokers localhost:9092
  streamrun plan ledger.job --from /backups/SAVEPOINT --json`,
		Args: cli.OneJob,
		RunE: func(cmd *cobra.Command, args []string) error {
			read := flags.Brokers
			if o.From != "" {
				read = flags.Values
			}
			v, own, err := read()
			if err != nil {
				return err
			}
			job, err := cli.OpenJob(cmd, args[0], v, own, args[1:])
			if err != nil {
				return err
			}
			defer job.Close()
			return job.Command(cmd, changeplan.Command, o, cmd.OutOrStdout())
		},
	}
	flags = cli.AddSettings(cmd)
	cmd.Flags().StringVar(&o.From, "from", "", "compare with the savepoint at this `location`")
	cmd.Flags().BoolVar(&o.JSON, "json", false, "print the plan as JSON")
	return cmd
}
