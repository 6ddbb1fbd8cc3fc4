package sagas

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/get"
	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
)

const commonHelp = `

The job must be running, with --queries.
` + monitor.QueryPortHelp + "\n\n" + cli.JobHelp

// Command returns the streamrun saga command.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "saga",
		Short: "Inspect sagas, and retry, skip or cancel their steps",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(listCommand(), showCommand(), retryCommand(), skipCommand(), cancelCommand())
	return cmd
}

// A subcommand opens the job and selects its sagas.
type subcommand struct {
	*cobra.Command
	// Set before the command runs.
	sagas  []Definition // exactly one if the command takes a key
	key    string
	filter filter
}

func newSubcommand(use string, takesKey func() bool, run func(c *subcommand) error) *subcommand {
	c := &subcommand{Command: &cobra.Command{Use: use + " [flags] [-- the job's own flags]"}}
	flags := monitor.AddFlags(c.Command)
	name := c.Flags().String("saga", "", "the `name` of the saga, if the job has several")
	tenant := c.Flags().String("tenant", "", "select only sagas of the tenant with this `name`; required if several tenants use KEY")
	c.Args = func(_ *cobra.Command, args []string) error {
		if err := c.filter.check(c); err != nil {
			return err
		}
		own, _ := c.split(args)
		switch {
		case takesKey() && len(own) != 2:
			return fmt.Errorf("expected JOB and KEY, got %d arguments; put the job's own flags after --", len(own))
		case !takesKey():
			return cli.OneJob(c.Command, args)
		}
		return nil
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		own, jobArgs := c.split(args)
		job, done, err := flags.Open(cmd, own[0], jobArgs)
		if err != nil {
			return err
		}
		defer done()
		if c.sagas, err = selectSagas(Of(job), *name, takesKey()); err != nil {
			return cli.Failed(errors.New(strings.Join(append([]string{err.Error()}, job.Coverage.Notes...), "\n")))
		}
		if c.Flags().Changed("tenant") {
			c.filter.tenant = tenant
		}
		if takesKey() {
			c.key = get.KeyParameter(own[1])
		}
		return cli.Failed(run(c))
	}
	return c
}

func always() bool { return true }
func never() bool  { return false }

// split separates the command's arguments from the job's own flags.
func (c *subcommand) split(args []string) (own, jobArgs []string) {
	if dash := c.ArgsLenAtDash(); dash >= 0 {
		return args[:dash], args[dash:]
	}
	return args, nil
}

func selectSagas(all []Definition, name string, needsOne bool) ([]Definition, error) {
	var names []string
	for _, d := range all {
		names = append(names, d.Name)
	}
	switch i := slices.Index(names, name); {
	case len(all) == 0:
		return nil, errors.New("the job has no sagas")
	case i >= 0:
		return all[i : i+1], nil
	case name != "":
		return nil, fmt.Errorf("the job has no saga %q; it has %s", name, cli.List(names))
	case needsOne && len(all) > 1:
		return nil, fmt.Errorf("the job has several sagas; select one with --saga: %s", cli.List(names))
	}
	return all, nil
}
