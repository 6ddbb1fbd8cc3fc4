package main

import (
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/stateedit"
)

func stateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "state",
		Short: "Export, import and correct the rows of state stores",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(stateExportCommand(), stateSetCommand(), stateDeleteCommand(), stateImportCommand(), stateConflictsCommand())
	return cmd
}

const editHelp = `The table must be declared with Editable. Without --execute, the command checks its input, prints its plan and writes
nothing. If the job is running, the command waits for the outcome and exits with status 1 on a conflict. Otherwise the
job applies the edits when it starts, before any other input.

` + cli.JobHelp

// A tableCommand is a subcommand of "streamrun state" whose arguments begin with JOB and STORE.
type tableCommand struct {
	*cobra.Command
	settings *cli.Settings
	options  stateedit.Options
}

// newTableCommand returns a command that opens the job and calls run with the arguments after JOB and STORE, whose names are more.
func newTableCommand(name string, more []string, run func(c *tableCommand, job *cli.Job, args []string) error) *tableCommand {
	names := append([]string{"JOB", "STORE"}, more...)
	c := &tableCommand{Command: &cobra.Command{Use: name + " " + strings.Join(names, " ") + " [flags] [-- the job's own flags]"}}
	c.Args = positionalArgs(names...)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		v, own, err := c.settings.Brokers()
		if err != nil {
			return err
		}
		if c.options.Store = args[1]; c.options.Wait < 0 {
			return errors.New("--wait must not be negative")
		}
		job, err := cli.OpenJob(cmd, args[0], v, own, args[len(names):])
		if err != nil {
			return err
		}
		defer job.Close()
		return run(c, job, args[2:len(names)])
	}
	c.settings = cli.AddSettings(c.Command)
	return c
}

// addEditFlags adds the flags of the commands that write edits.
func (c *tableCommand) addEditFlags() {
	c.Flags().BoolVar(&c.options.Execute, "execute", false, "write the edits instead of a dry run")
	c.Flags().DurationVar(&c.options.Wait, "wait", time.Minute, "`duration` for which a running job may apply no edit; 0 does not wait")
}

func (c *tableCommand) edit(job *cli.Job) error {
	return job.Command(c.Command, stateedit.EditCommand, c.options, c.OutOrStdout())
}

func stateSetCommand() *cobra.Command {
	var value, expect string
	c := newTableCommand("set", []string{"KEY"}, func(c *tableCommand, job *cli.Job, args []string) error {
		c.options.Row = &stateedit.RowEdit{Key: args[0], Value: &value}
		if c.Flags().Changed("expect") {
			c.options.Row.Expected = &expect
		}
		return c.edit(job)
	})
	c.Short = "Replace one row of a table, if it has the expected value"
	c.Long = `set replaces the whole value of a row if the row still has the value of --expect or, with --if-absent, does not exist.
KEY and the values are written as "streamrun get --json" prints them.

` + editHelp
	c.Example = `  streamrun state set ledger.job balances alice --expect '{"Cents":10}' --value '{"Cents":160}' --execute`
	c.addEditFlags()
	c.Flags().StringVar(&value, "value", "", "the new value, as `JSON`")
	c.Flags().StringVar(&expect, "expect", "", "the current value, as `JSON`")
	c.Flags().Bool("if-absent", false, "insert the row if it does not exist")
	c.MarkFlagsOneRequired("value")
	c.MarkFlagsOneRequired("expect", "if-absent")
	c.MarkFlagsMutuallyExclusive("expect", "if-absent")
	return c.Command
}

func stateDeleteCommand() *cobra.Command {
	var expect string
	c := newTableCommand("delete", []string{"KEY"}, func(c *tableCommand, job *cli.Job, args []string) error {
		c.options.Row = &stateedit.RowEdit{Key: args[0], Expected: &expect}
		return c.edit(job)
	})
	c.Short = "Delete one row of a table, if it has the expected value"
	c.Long = "delete removes a row if it still has the value of --expect.\n\n" + editHelp
	c.Example = `  streamrun state delete ledger.job balances alice --expect '{"Cents":160}' --execute`
	c.addEditFlags()
	c.Flags().StringVar(&expect, "expect", "", "the current value, as `JSON`")
	c.MarkFlagsOneRequired("expect")
	return c.Command
}

func stateConflictsCommand() *cobra.Command {
	c := newTableCommand("conflicts", nil, func(c *tableCommand, job *cli.Job, _ []string) error {
		return job.Command(c.Command, stateedit.ConflictsCommand, c.options.Store, c.OutOrStdout())
	})
	c.Short = "List the edits that a table has rejected"
	c.Long = "conflicts prints one JSON line for each edit that the job has rejected, oldest first.\n\n" + cli.JobHelp
	c.Example = "  streamrun state conflicts ledger.job balances --brokers localhost:9092"
	return c.Command
}
