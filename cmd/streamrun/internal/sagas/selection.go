package sagas

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
)

// A filter selects sagas by the flags that are set.
type filter struct {
	tenant         *string // nil for any; empty for the sagas without a tenant
	step, contains string
}

func (f *filter) addFlags(c *subcommand, prefix string) {
	c.Flags().StringVar(&f.step, "step", "", prefix+"only sagas that are doing or undoing the step with this `ID`")
	c.Flags().StringVar(&f.contains, "reason-contains", "", prefix+"only sagas whose reason, as list prints it, contains this `text`")
}

func (f *filter) matches(s State) bool {
	return (f.tenant == nil || s.Tenant == *f.tenant) && (f.step == "" || s.Step == f.step) && strings.Contains(s.reason(), f.contains)
}

// check rejects an empty filter, which is usually an unset shell variable and would select every saga.
func (f *filter) check(c *subcommand) error {
	for _, name := range []string{"step", "reason-contains"} {
		if flag := c.Flags().Lookup(name); flag != nil && flag.Changed && flag.Value.String() == "" {
			return fmt.Errorf("--%s is empty; give it a value, or remove it", name)
		}
	}
	return nil
}

func (s State) reason() string { return cmp.Or(s.Error, s.Cause) }

// selected returns the saga of the KEY argument.
func (c *subcommand) selected() (State, error) {
	all, err := c.sagas[0].ofKey(c.Context(), c.key, "")
	if err != nil {
		return State{}, err
	}
	var tenants []string
	for _, s := range all {
		tenants = append(tenants, strconv.Quote(s.Tenant))
	}
	slices.Sort(tenants)
	switch found := slices.DeleteFunc(all, func(s State) bool { return !c.filter.matches(s) }); len(found) {
	case 0:
		return State{}, fmt.Errorf("key %q has no saga of tenant %q; its tenants are %s", c.key, *c.filter.tenant, cli.List(tenants))
	case 1:
		return found[0], nil
	}
	return State{}, fmt.Errorf("key %q has sagas of several tenants; select one with --tenant: %s", c.key, cli.List(tenants))
}

// newBulkSubcommand returns a command that takes either a key or --all. many runs for --all.
func newBulkSubcommand(name string, one, many func(c *subcommand) error) *subcommand {
	var all bool
	c := newSubcommand(name+" JOB KEY|--all", func() bool { return !all }, func(c *subcommand) error {
		if all {
			return many(c)
		}
		return one(c)
	})
	c.Flags().BoolVar(&all, "all", false, name+" all stuck sagas, or those that --tenant, --step and --reason-contains select")
	c.filter.addFlags(c, "with --all, select ")
	checkArgs := c.Args
	c.Args = func(cmd *cobra.Command, args []string) error {
		if !all && (c.filter.step != "" || c.filter.contains != "") {
			return errors.New("--step and --reason-contains select among all stuck sagas; use them with --all, and without a KEY")
		}
		return checkArgs(cmd, args)
	}
	return c
}

// eachStuck calls visit for the stuck sagas of d that the filter selects.
func (c *subcommand) eachStuck(d Definition, visit func(State) error) error {
	for s, err := range d.List(c.Context(), true) {
		if err == nil && c.filter.matches(s) {
			err = visit(s)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// retryAll writes its requests while it lists. It leaves out ended sagas, which have no command to send again.
func retryAll(c *subcommand) error {
	written, ended := 0, 0
	defer func() {
		fmt.Fprintf(c.OutOrStdout(), "Retries requested: %d.\n", written)
		if ended > 0 {
			fmt.Fprintf(c.OutOrStdout(), "Stuck sagas that have ended, and that only skip resolves: %d.\n", ended)
		}
	}()
	for _, d := range c.sagas {
		var batch []request
		err := c.eachStuck(d, func(s State) (err error) {
			if !s.isOpen() {
				ended++
			} else if batch = append(batch, stepRequest("retry", s, "")); len(batch) == requestBatch {
				err, batch = d.writeAll(c.Context(), batch, &written), batch[:0]
			}
			return err
		})
		if err == nil {
			err = d.writeAll(c.Context(), batch, &written)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// skipAll lists the sagas before it asks, so that it skips none that the operator has not confirmed.
func skipAll(c *subcommand, o irreversible) error {
	requests, counts, total := make([][]request, len(c.sagas)), map[string]int{}, 0
	for i, d := range c.sagas {
		err := c.eachStuck(d, func(s State) error {
			requests[i], total = append(requests[i], stepRequest("skip", s, o.reason)), total+1
			counts[s.Saga+": "+s.position()]++
			return nil
		})
		if err != nil {
			return err
		}
	}
	out, written := c.OutOrStdout(), 0
	for _, position := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(out, "%s: %d stuck\n", position, counts[position])
	}
	const prompt = "Continue these sagas, %d in all, as if their steps had succeeded?"
	if err := cli.Confirm(c.Command, o.yes || total == 0, prompt, total); err != nil {
		return err
	}
	defer func() { fmt.Fprintf(out, "Skips requested: %d.\n", written) }()
	for i, d := range c.sagas {
		if err := d.writeAll(c.Context(), requests[i], &written); err != nil {
			return err
		}
	}
	return nil
}

// position names the command that a skip would treat as successful, or the outcome that it would confirm.
func (s State) position() string {
	switch s.Phase {
	case running:
		return "step " + s.Step
	case compensating:
		return "undo of step " + s.Step
	}
	return s.Phase
}
