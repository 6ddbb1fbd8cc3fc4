package sagas

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/get"
)

const maxListedReason = 100

type listOptions struct {
	stuck, all, isJSON bool
	phase              string
	limit              int
}

func listCommand() *cobra.Command {
	var o listOptions
	c := newSubcommand("list JOB", never, func(c *subcommand) error { return o.print(c) })
	c.Short = "List open, stuck or ended sagas"
	c.Long = `list prints the open sagas of a job, partition by partition. With --stuck it reads only the stuck ones. Otherwise it
reads all sagas, including the ended ones that are retained, until it has enough matches. An ended saga that is stuck
is listed like an open one.` + commonHelp
	c.Example = "  streamrun saga list shop.job --stuck --brokers localhost:9092"
	f := c.Flags()
	f.BoolVar(&o.stuck, "stuck", false, "list only stuck sagas")
	f.BoolVar(&o.all, "all", false, "include ended sagas")
	f.StringVar(&o.phase, "phase", "", "list only sagas in this `phase`: running, compensating, completed or compensated")
	f.IntVar(&o.limit, "limit", 100, "maximum `number` of sagas to print")
	f.BoolVar(&o.isJSON, "json", false, "print each saga as a line of JSON")
	c.filter.addFlags(c, "list ")
	c.MarkFlagsMutuallyExclusive("stuck", "all")
	c.PreRunE = func(*cobra.Command, []string) error {
		switch {
		case o.limit < 1:
			return fmt.Errorf("invalid --limit %d: must be at least 1", o.limit)
		case !slices.Contains([]string{"", running, compensating, completed, compensated}, o.phase):
			return fmt.Errorf("invalid --phase %q: must be running, compensating, completed or compensated", o.phase)
		}
		return nil
	}
	return c.Command
}

func (o *listOptions) matches(s State) bool {
	if o.phase != "" {
		return s.Phase == o.phase
	}
	return o.all || s.isOpen() || s.Stuck
}

// find returns up to limit sagas, and whether there are more.
func (o *listOptions) find(c *subcommand) (found []State, more bool, err error) {
	for _, d := range c.sagas {
		for s, err := range d.List(c.Context(), o.stuck) {
			switch {
			case err != nil:
				return nil, false, err
			case !o.matches(s) || !c.filter.matches(s):
			case len(found) == o.limit:
				return found, true, nil
			default:
				found = append(found, s)
			}
		}
	}
	return found, false, nil
}

func (o *listOptions) print(c *subcommand) error {
	found, more, err := o.find(c)
	if err != nil {
		return err
	}
	out := c.OutOrStdout()
	if more {
		defer fmt.Fprintf(c.ErrOrStderr(), "\nShowing the first %d sagas; raise --limit to see more.\n", o.limit)
	}
	if o.isJSON {
		for _, s := range found {
			if err := writeJSON(out, s); err != nil {
				return err
			}
		}
		return nil
	}
	if len(found) == 0 {
		_, err := fmt.Fprintln(out, "No saga matches.")
		return err
	}
	return printTable(out, found)
}

// printTable has a column for the tenant only if a saga has one.
func printTable(out io.Writer, list []State) error {
	const tenantColumn = 2
	hasTenants := slices.ContainsFunc(list, func(s State) bool { return s.Tenant != "" })
	columns := []string{"saga", "key", "phase", "step", "attempt", "updated", "reason"}
	if hasTenants {
		columns = slices.Insert(columns, tenantColumn, "tenant")
	}
	t := cli.NewTable(out, columns...)
	for _, s := range list {
		row := []any{
			s.Saga, s.printedKey(), s.printedPhase(), s.Step, s.Attempt, s.Updated, cli.EscapeControls(cli.Brief(s.reason(), maxListedReason)),
		}
		if hasTenants {
			row = slices.Insert(row, tenantColumn, any(cli.EscapeControls(s.Tenant)))
		}
		t.Row(row...)
	}
	return t.Flush()
}

func (s State) printedKey() string {
	quoted, _ := json.Marshal(s.Key) // a string cannot fail
	return get.PrintedKey(quoted)
}

func (s State) printedPhase() string {
	if s.Stuck {
		return s.Phase + ", stuck"
	}
	return s.Phase
}

func writeJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

func showCommand() *cobra.Command {
	var isJSON bool
	c := newSubcommand("show JOB KEY", always, func(c *subcommand) error {
		s, err := c.selected()
		if err != nil {
			return err
		}
		shown := shownSaga{State: s}
		if shown.Data, err = c.sagas[0].Data(c.Context(), s); err != nil {
			shown.DataError = err.Error()
		}
		if isJSON {
			return writeJSON(c.OutOrStdout(), shown)
		}
		return shown.print(c.OutOrStdout())
	})
	c.Short = "Show the state and data of one saga"
	c.Long = `show prints a saga's phase, its finished steps, its current command and why that failed, and its data. An ended saga
no longer has data. KEY is written as list prints it; put weir:text: before a key that starts with a hyphen.` + commonHelp
	c.Example = "  streamrun saga show shop.job order-17 --brokers localhost:9092"
	c.Flags().BoolVar(&isJSON, "json", false, "print JSON")
	return c.Command
}

// shownSaga is the output of show.
type shownSaga struct {
	State
	Data      json.RawMessage `json:"data,omitempty"`
	DataError string          `json:"data_error,omitempty"`
}

func (s shownSaga) print(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	doneLabel := "Done"
	if s.Phase == compensating {
		doneLabel = "Not yet undone"
	}
	for _, line := range [][2]string{
		{"Saga", s.Saga}, {"Key", s.printedKey()}, {"ID", s.ID}, {"Phase", s.printedPhase()}, {doneLabel, strings.Join(s.Done, ", ")},
		{"Step", s.printedStep()}, {"Command", s.Command}, {"Error", s.Error}, {"In parallel", s.printedBranches()},
		{"Cause", s.Cause}, {"Started", s.Started},
		{"Updated", s.Updated}, {"Tenant", s.Tenant}, {"Correlation", s.Correlation}, {"Start event", s.Causation},
		{"Data", cmp.Or(s.DataError, string(s.Data))},
	} {
		if line[1] != "" {
			fmt.Fprintf(w, "%s:\t%s\n", line[0], cli.EscapeControls(line[1]))
		}
	}
	return w.Flush()
}

func (s State) printedBranches() string {
	var list []string
	for _, b := range s.Branches {
		text := State{Phase: running, Step: b.Step, Attempt: b.Attempt, Backoff: b.Backoff}.printedStep()
		if b.Stuck {
			text += ", stuck: " + b.Error
		}
		list = append(list, text)
	}
	return strings.Join(list, "; ")
}

// printedStep describes the current command, or returns "" for an ended saga.
func (s State) printedStep() string {
	if !s.isOpen() {
		return ""
	}
	text := fmt.Sprintf("%s, attempt %d", s.Step, s.Attempt)
	if s.Phase == compensating {
		text = "undo " + text
	}
	if s.Backoff {
		text += " failed, backing off"
	}
	return text
}
