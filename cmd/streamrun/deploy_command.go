package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/deploy"
)

func deployCommand() *cobra.Command {
	var flags *cli.Settings
	cmd := &cobra.Command{
		Use:   "deploy JOB DEST [flags] [-- the job's own flags]",
		Short: "Take a running application to a new release, or back",
		Long: `deploy does what the plan of JOB requires while the deployed release runs: it performs backfills, takes a savepoint
in DEST, stops the instances if necessary, and migrates or moves their state. It starts no instance, so start the new
release afterwards; "run --deploy DEST" does both. It takes the same settings as run, and keeps its scratch files
under --state-dir if that is set.

An interrupted deployment continues when the command is run again. The exit status is 78 if the release is refused.

` + cli.JobHelp,
		Example: `  streamrun deploy ledger-v2.job /backups --brokers localhost:9092
  streamrun deploy ledger-v1.job /backups --brokers localhost:9092 --rollback 20260301T120000Z-1f2e3d4c`,
		Args: positionalArgs("JOB", "DEST"),
		RunE: func(cmd *cobra.Command, args []string) error {
			v, own, err := flags.Brokers()
			o := deploy.OptionsOf(v)
			o.Dest = args[1]
			if err := errors.Join(err, o.Check()); err != nil {
				return err
			}
			job, err := cli.OpenJob(cmd, args[0], v, own, args[2:])
			if err != nil {
				return err
			}
			defer job.Close()
			return job.Command(cmd, deploy.Command, o, cmd.OutOrStdout())
		},
	}
	flags = cli.AddSettings(cmd)
	flags.AddOwn("rollback", "replay-outputs", "replay-into")
	return cmd
}
