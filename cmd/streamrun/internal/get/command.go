// Package get is the command get, which asks a running app for rows of its state.
package get

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
)

// A wish is what the command line asks for.
type wish struct {
	target string   // an app or a job
	own    []string // arguments of the job
	store  string   // empty: which there are
	key    string
	hasKey bool

	at         string
	from, to   string
	start, end string
	asOf       string
	kept       string
	stale      time.Duration
	limit      int
	isJSON     bool
	given      func(flag string) bool
}

// Command returns the command.
func Command() *cobra.Command {
	var w wish
	cmd := &cobra.Command{
		Use:   "get APP|JOB [STORE [KEY]] [flags] [-- the job's own flags]",
		Short: "Ask a running app for the value of a key, or for rows and windows of a store",
		Long: `get asks a running app for its state, as last committed. With a key it prints the value, or the windows of the
key; without one the rows of the store, or its windows; without a store the stores that there are. Text is
written as it is, numbers in decimal, and keys of other types as JSON.

Of a versioned table, --as-of asks for the value that a key had at a time, and --start and --end for all that it had
between two. Of a processor, --kept names a value, list or map that it keeps: for the key or, where all keys of a task
share it, without one; --from and --to are then about the keys of the map.

The app's instances must answer questions: start them with --queries (see docs/queries.md). They are found
through the brokers. With --at one is asked directly, as through kubectl port-forward, and no broker is.

` + cli.AppHelp,
		Example: `  streamrun get wordcount counts the --brokers localhost:9092
  streamrun get flights departures JFK --start 2013-01-01T05:00:00Z --brokers localhost:9092
  streamrun get wordcount counts --from a --to b --json --at localhost:8090`,
		Args: arguments,
	}
	c := cli.AddConnection(cmd)
	f := cmd.Flags()
	f.StringVar(&w.at, "at", "", "ask the instance at `host:port`")
	f.StringVar(&w.key, "key", "", "the `key`, where it begins with a hyphen")
	f.StringVar(&w.from, "from", "", "rows whose keys are not before this `key`")
	f.StringVar(&w.to, "to", "", "rows whose keys are before this `key`")
	f.StringVar(&w.start, "start", "", "windows that begin at this `time` or later, as 2026-01-31T08:00:00Z")
	f.StringVar(&w.end, "end", "", "windows that begin before this `time`")
	f.StringVar(&w.asOf, "as-of", "", "of a versioned table: the value that the key had at this `time`")
	f.StringVar(&w.kept, "kept", "", "of a processor: what it keeps under this `name`")
	f.DurationVar(&w.stale, "stale", 0, "also take an answer of a copy of the state that is at most so old")
	f.IntVar(&w.limit, "limit", 100, "most `rows` to print")
	f.BoolVar(&w.isJSON, "json", false, "print each row as a line of JSON")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		own := len(args)
		if dash := cmd.ArgsLenAtDash(); dash >= 0 {
			own = dash
		}
		w.given, w.own = cmd.Flags().Changed, args[own:]
		if err := w.read(args[:own]); err != nil {
			return err
		}
		addresses, err := w.addresses(cmd.Context(), c)
		if err != nil {
			return err
		}
		return cli.Failed(w.print(cmd.Context(), cmd.OutOrStdout(), newInstances(addresses)))
	}
	return cmd
}

func arguments(cmd *cobra.Command, args []string) error {
	own := len(args)
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		own = dash
	}
	switch {
	case own == 0:
		return errors.New("which app? Give its name, or a package, a program or the directory of a Go package")
	case own > 3:
		return fmt.Errorf("%q is one argument too many: quote a key that holds spaces; flags of the job itself go after --", args[3])
	}
	return nil
}

// read takes over arguments, and finds mistakes in flags.
func (w *wish) read(args []string) error {
	w.target = args[0]
	if len(args) > 1 {
		w.store = args[1]
	}
	w.hasKey = len(args) > 2 || w.given("key")
	if len(args) > 2 {
		if w.given("key") {
			return errors.New("the key is given twice: as an argument and as --key")
		}
		w.key = args[2]
	}
	selects := []string{"key", "from", "to", "start", "end", "as-of", "kept"}
	switch {
	case w.store == "" && slices.ContainsFunc(selects, w.given):
		return errors.New("of which store? Name it after the app; without a name, get lists those there are")
	case w.hasKey && !w.given("kept") && (w.given("from") || w.given("to")):
		return errors.New("--from and --to select keys: they do not go with a key")
	case w.given("as-of") && !w.hasKey:
		return errors.New("--as-of is for one key: name it after the store")
	case w.given("as-of") && (w.given("start") || w.given("end")):
		return errors.New("--as-of is one time, and --start and --end are a stretch: give one or the other")
	case w.limit < 1:
		return fmt.Errorf("--limit is %d: it must be 1 or more", w.limit)
	case w.stale < 0:
		return fmt.Errorf("--stale is %v: it must not be negative", w.stale)
	}
	return nil
}
