package main

import (
	"errors"
	"log/slog"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

func savepointCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "savepoint",
		Short: "Back up an application's state and offsets, and manage the backups",
		Long: `A savepoint is a consistent copy of an application's state stores, offsets, watermarks and records in flight.
streamrun restore starts an application from one.

Savepoints are stored in a directory or under s3://BUCKET/PREFIX. S3 needs a job that imports
github.com/weirstream/weir/s3; pass that job to list, show, verify and prune with --job.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(savepointTakeCommand(), savepointListCommand(), savepointShowCommand(), savepointVerifyCommand(), savepointPruneCommand())
	return cmd
}

func savepointTakeCommand() *cobra.Command {
	var flags *cli.Settings
	r := take.Request{Action: take.ActionTake}
	cmd := &cobra.Command{
		Use:   "take JOB DEST [flags] [-- the job's own flags]",
		Short: "Take a savepoint of a running or stopped application",
		Long: `take copies the application's state while it runs, pauses it briefly to find a consistent cut, writes a new savepoint
under DEST and prints its location. JOB must be the deployed release, with the same settings as for run. If take
fails or is killed, the application continues unharmed.

` + cli.JobHelp,
		Example: `  streamrun savepoint take ledger.job /backups --brokers localhost:9092
  streamrun savepoint take ledger.job s3://backups/ledger --brokers localhost:9092 --drain --dir /var/tmp/ledger`,
		Args: positionalArgs("JOB", "DEST"),
		RunE: func(cmd *cobra.Command, args []string) error {
			v, own, err := flags.Brokers()
			if err := errors.Join(err, r.Take.Check(), setLocation(&r, args[1])); err != nil {
				return err
			}
			job, err := cli.OpenJob(cmd, args[0], v, own, args[2:])
			if err != nil {
				return err
			}
			defer job.Close()
			return job.Command(cmd, take.Command, r, cmd.OutOrStdout())
		},
	}
	flags = cli.AddSettings(cmd)
	f := cmd.Flags()
	f.BoolVar(&r.Take.Drain, "drain", false, "empty the repartition topics first, so that no records are in flight")
	f.StringVar(&r.Take.Dir, "dir", "", "scratch `directory` to keep, so that the next take copies only changes (default: a temporary one)")
	f.DurationVar(&r.Take.Lease, "lease", 0, "longest pause of the application (default 5s, or 30s with --drain)")
	f.BoolVar(&r.Take.AnyRelease, "any-release", false, "allow a JOB whose stores differ from those of the deployed release")
	f.BoolVar(&r.Take.NoOffsets, "no-offsets", false, "save the state even if committed offsets are missing, for example after they expired")
	return cmd
}

func savepointListCommand() *cobra.Command {
	r := &take.Request{Action: take.ActionList}
	cmd := storageCommand(r, "DEST", &cobra.Command{
		Short:   "List the savepoints in a directory or under an S3 prefix",
		Long:    "list prints the savepoints under DEST, oldest first. It reads only their manifests; verify reads the data.",
		Example: "  streamrun savepoint list /backups\n  streamrun savepoint list s3://backups/ledger --job ledger.job",
	})
	cmd.Flags().BoolVar(&r.JSON, "json", false, "print JSON")
	return cmd
}

func savepointShowCommand() *cobra.Command {
	r := &take.Request{Action: take.ActionShow}
	cmd := storageCommand(r, "SAVEPOINT", &cobra.Command{
		Short:   "Print the stores, offsets and watermarks of a savepoint",
		Example: "  streamrun savepoint show /backups/20260301T120000Z-1f2e3d4c",
	})
	cmd.Flags().BoolVar(&r.JSON, "json", false, "print the whole manifest as JSON")
	return cmd
}

func savepointVerifyCommand() *cobra.Command {
	return storageCommand(&take.Request{Action: take.ActionVerify}, "SAVEPOINT", &cobra.Command{
		Short: "Check the checksums of a savepoint, and that its offsets can still be read",
		Long: `verify reads every file of a savepoint and checks its checksum and encoding. If brokers are configured, it also checks
that the source topics still hold the saved offsets.

The exit code is 1 for a corrupt or incomplete savepoint, and 3 for an intact one whose offsets are gone.`,
		Example: "  streamrun savepoint verify /backups/20260301T120000Z-1f2e3d4c --brokers localhost:9092",
	})
}

func savepointPruneCommand() *cobra.Command {
	r := &take.Request{Action: take.ActionPrune}
	cmd := storageCommand(r, "DEST", &cobra.Command{
		Short: "Delete old savepoints",
		Long: `prune deletes all but the newest savepoints of each application under DEST, and incomplete ones that are older than
24 hours. Safety savepoints are counted on their own, and a restored savepoint stays until --keep others have followed
the restore. prune first verifies the newest and any restored one, and deletes nothing if one of them is corrupt.
Without --execute, it only prints what it would delete.`,
		Example: "  streamrun savepoint prune /backups --keep 7 --execute",
	})
	cmd.Flags().IntVar(&r.Keep, "keep", 0, "`number` of savepoints to keep per application (required)")
	cmd.Flags().BoolVar(&r.Execute, "execute", false, "delete the savepoints instead of a dry run")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if r.Keep < 1 {
			return errors.New("set --keep to the number of savepoints to keep, at least 1")
		}
		return nil
	}
	return cmd
}

// storageCommand completes a command that takes one location, and needs a job only for its storage support.
func storageCommand(r *take.Request, argument string, cmd *cobra.Command) *cobra.Command {
	var flags *cli.Settings
	if r.Action == take.ActionVerify {
		flags = cli.AddBrokerSettings(cmd)
	}
	target := cmd.Flags().String("job", "", "`job` that imports the S3 module; required for an s3:// location")
	cmd.Use, cmd.Args = r.Action+" "+argument+" [flags] [-- the job's own flags]", positionalArgs(argument)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		var v, own settings.Values
		if flags != nil {
			v, own, err = flags.Values()
		}
		if err := errors.Join(err, setLocation(r, args[0])); err != nil {
			return err
		}
		if *target == "" {
			return runWithoutJob(cmd, *r, v)
		}
		job, err := cli.OpenJob(cmd, *target, v, own, args[1:])
		if err != nil {
			return err
		}
		defer job.Close()
		return job.Command(cmd, take.Command, r, cmd.OutOrStdout())
	}
	return cmd
}

func runWithoutJob(cmd *cobra.Command, r take.Request, v settings.Values) (err error) {
	if savepoint.IsURL(r.Location) {
		return errors.New("a URL needs --job, because streamrun cannot access savepoints in S3 by itself; specify a job that imports " +
			"github.com/weirstream/weir/s3")
	}
	job := &command.Job{Out: cmd.OutOrStdout(), Progress: cmd.ErrOrStderr(), Log: slog.New(slog.DiscardHandler)}
	if len(v.List("brokers")) > 0 {
		if job.Client, err = cli.ClientOptions(v); err != nil {
			return err
		}
	}
	return cli.Failed(take.Run(cmd.Context(), job, r))
}

func setLocation(r *take.Request, location string) (err error) {
	if r.Location = location; location == "" {
		return errors.New("the savepoint location is empty; give a directory or an s3:// URL")
	}
	if !savepoint.IsURL(location) {
		r.Location, err = filepath.Abs(location)
	}
	return err
}
