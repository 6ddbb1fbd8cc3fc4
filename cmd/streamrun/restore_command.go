package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
)

func restoreCommand() *cobra.Command {
	var flags *cli.Settings
	var o restore.Options
	var watermark string
	cmd := &cobra.Command{
		Use:   "restore JOB SAVEPOINT [flags] [-- the job's own flags]",
		Short: "Replace an application's state and offsets with those of a savepoint",
		Long: `restore replaces an application's internal topics and committed offsets with the contents of a savepoint. JOB is the
release that will run afterwards. It takes the same settings as run: --id restores under another application ID,
and --brokers on another cluster. State moves if the partition counts have changed, and is converted if the job
declares Migrate.

Without --execute, restore checks everything, prints its plan and changes nothing. Stop all instances first. The
replaced state goes into a safety savepoint. If a restore is interrupted, the application refuses to start until
restore has been run again. Sink topics and databases are not rolled back.

` + cli.JobHelp,
		Example: `  streamrun restore ledger.job /backups/SAVEPOINT --brokers localhost:9092
  streamrun restore ledger.job /backups/SAVEPOINT --brokers localhost:9092 --replay-outputs --execute
  streamrun restore ledger.job /backups/SAVEPOINT --brokers new-cluster:9092 --sources start --execute`,
		Args: positionalArgs("JOB", "SAVEPOINT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			v, own, err := flags.Brokers()
			if err := errors.Join(err, completeRestoreOptions(&o, args[1], watermark)); err != nil {
				return err
			}
			job, err := cli.OpenJob(cmd, args[0], v, own, args[2:])
			if err != nil {
				return err
			}
			defer job.Close()
			return job.Command(cmd, restore.Command, o, cmd.OutOrStdout())
		},
	}
	flags = cli.AddSettings(cmd)
	f := cmd.Flags()
	f.BoolVar(&o.Execute, "execute", false, "perform the restore instead of a dry run")
	addGroupWait(cmd, &o.Wait)
	f.StringVar(&o.Backup, "backup", "", "`location` for the safety savepoint (default: next to SAVEPOINT)")
	f.BoolVar(&o.NoBackup, "no-backup", false, "replace the current state without a safety savepoint")
	f.BoolVar(&o.Again, "again", false, "restore a savepoint that the last restore has already restored")
	f.StringVar(&o.Sources, "sources", "", "where to resume the sources: start, or a `file` with lines topic,partition,offset")
	f.BoolVar(&o.AcceptGap, "accept-gap", false, "allow source records to be skipped or read a second time")
	f.StringSliceVar(&o.Drop, "drop", nil, "`names` of saved stores, repartition topics and edits topics to leave out")
	f.StringVar(&watermark, "watermark", "", "cap the watermarks at this RFC 3339 `time`, or supply it if the savepoint has none")
	f.BoolVar(&o.AcceptSkew, "accept-skew", false, "allow merging tasks whose watermarks differ")
	f.BoolVar(&o.ReplayOutputs, "replay-outputs", false, "allow sink topics to receive results a second time")
	f.StringSliceVar(&o.ReplayInto, "replay-into", nil, "`names` of database sinks, calls and sagas that may receive records again")
	cmd.MarkFlagsMutuallyExclusive("backup", "no-backup")
	return cmd
}

func completeRestoreOptions(o *restore.Options, savepoint, watermark string) (err error) {
	o.Savepoint, o.Wait = savepoint, max(o.Wait, time.Nanosecond) // to the job, 0 means the default
	if watermark != "" {
		t, err := time.Parse(time.RFC3339, watermark)
		if err != nil {
			return fmt.Errorf("invalid --watermark %q: expected an RFC 3339 time, such as 2026-03-01T12:00:00Z", watermark)
		}
		o.Watermark = &t
	}
	if o.Sources != "" && o.Sources != restore.SourcesAtStart {
		o.Sources, err = filepath.Abs(o.Sources)
	}
	return err
}
