package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/inspect"
)

func lagCommand() *cobra.Command {
	return viewCommand(&cobra.Command{
		Use:   "lag APP|JOB",
		Short: "Show how far an app is behind, partition by partition",
		Long: `lag shows, of each partition that an app reads, what it has committed, where the partition ends, and the
watermark: no record older than that is expected of it.

` + cli.AppHelp,
		Example: `  streamrun lag clickstream --brokers localhost:9092`,
	}, cli.OneApp, (*cli.Connection).Open, func(a *cli.Connection, app *inspect.App, w io.Writer) error {
		t := cli.NewTable(w, "topic", "partition", "committed", "end", "lag", "watermark")
		for _, in := range app.Inputs {
			t.Row(in.Topic, in.Partition, in.Committed, in.End, in.Lag, cli.EventTime(in.Meta.Partition))
		}
		return errors.Join(t.Flush(), sayTotal(w, app))
	})
}

func sayTotal(w io.Writer, app *inspect.App) error {
	_, err := fmt.Fprintf(w, "\n%d offsets behind in all. Offsets are records and the markers that end transactions.\n", app.Lag())
	return err
}

func tasksCommand() *cobra.Command {
	return viewCommand(&cobra.Command{
		Use:   "tasks JOB",
		Short: "Show who runs which task, and how far it has come",
		Long: `tasks shows each task of an app (sub-topology_partition), the instance that runs it, its lag and its
watermark as last committed, and the input that holds it back.

` + cli.JobHelp,
		Example: `  streamrun tasks clickstream.job --brokers localhost:9092`,
	}, cli.OneJob, (*cli.Connection).OpenJob, func(a *cli.Connection, app *inspect.App, w io.Writer) error {
		t := cli.NewTable(w, "task", "instance", "host", "lag", "watermark", "held by")
		for _, task := range app.List(a.Topology) {
			instance, host := "NOBODY", ""
			if task.IsOwned {
				instance, host = task.Owner.Worker, task.Owner.Host
			}
			held := "nothing"
			if task.Holding != nil {
				held = fmt.Sprintf("%s, partition %d", task.Holding.Topic, task.Holding.Partition)
			}
			t.Row(task.Task, instance, host, task.Lag, cli.EventTime(task.Watermark), held)
		}
		return t.Flush()
	})
}

func topicsCommand() *cobra.Command {
	return viewCommand(&cobra.Command{
		Use:   "topics JOB",
		Short: "Show the topics of an app, its own among them, and what they hold",
		Long: `topics shows every topic that an app reads, writes or has made for itself: its role, partitions, offsets
that it holds, encoding, and whether it exists.

` + cli.JobHelp,
		Example: `  streamrun topics clickstream.job --brokers localhost:9092`,
	}, cli.OneJob, (*cli.Connection).OpenJob, func(a *cli.Connection, _ *inspect.App, w io.Writer) error {
		return showTopics(a, w)
	})
}

// matching lists the topics of an app, with those that match in place of its patterns.
func matching(ctx context.Context, a *cli.Connection) (topics []describe.Topic, err error) {
	var all kadm.TopicDetails
	for _, t := range a.Topology.Topics {
		if !t.Is(describe.Pattern) {
			topics = append(topics, t)
			continue
		}
		pattern, err := graph.NewPattern(t.Name)
		if err != nil {
			return nil, err
		}
		if all == nil {
			if all, err = a.Admin.ListTopics(ctx); err != nil {
				return nil, fmt.Errorf("cannot list topics: %w", err)
			}
		}
		for _, name := range all.Names() {
			if _, named := a.Topology.Topic(name); !named && pattern.Matches(name) {
				one := t
				one.Name = name
				topics = append(topics, one)
			}
		}
	}
	return topics, nil
}

func showTopics(a *cli.Connection, w io.Writer) error {
	ctx := context.Background()
	topics, err := matching(ctx, a)
	if err != nil {
		return err
	}
	var names []string
	for _, t := range topics {
		names = append(names, t.Name)
	}
	details, err := a.Admin.ListTopics(ctx, names...)
	if err != nil {
		return fmt.Errorf("cannot list topics: %w", err)
	}
	starts, serr := a.Admin.ListStartOffsets(ctx, names...)
	ends, eerr := a.Admin.ListEndOffsets(ctx, names...)
	if err := errors.Join(serr, eerr); err != nil {
		return fmt.Errorf("cannot tell what topics hold: %w", err)
	}
	t := cli.NewTable(w, "topic", "role", "partitions", "offsets", "keys -> values")
	for _, topic := range topics {
		if d := details[topic.Name]; d.Err != nil {
			t.Row(topic.Name, strings.Join(topic.Roles, ", "), "MISSING", "-", "-")
			continue
		}
		held := int64(0)
		for p, end := range ends[topic.Name] {
			start, _ := starts.Lookup(topic.Name, p)
			held += end.Offset - start.Offset
		}
		t.Row(topic.Name, strings.Join(topic.Roles, ", "), len(details[topic.Name].Partitions), held, encoded(topic))
	}
	return t.Flush()
}

func encoded(t describe.Topic) string {
	if t.Key == "" && t.Value == "" {
		return ""
	}
	return t.Key + " -> " + t.Value
}

func statusCommand() *cobra.Command {
	return viewCommand(&cobra.Command{
		Use:   "status APP|JOB",
		Short: "Say whether an app is well; the exit code is 0 if it is",
		Long: `status sums an app up: instances, tasks, lag and the lowest watermark. The exit code is 0 if it runs and
every task has an owner, and 1 otherwise. It also warns of source partitions whose watermark is more than a day
ahead of the clock; that does not change the exit code.

` + cli.AppHelp,
		Example: `  streamrun status clickstream --brokers localhost:9092`,
	}, cli.OneApp, (*cli.Connection).Open, func(a *cli.Connection, app *inspect.App, w io.Writer) error {
		fmt.Fprintf(w, "app        %s\n", app.Name)
		fmt.Fprintf(w, "group      %s\n", strings.ToLower(cmp.Or(app.State, "unknown")))
		fmt.Fprintf(w, "instances  %d%s\n", len(app.Instances()), inParens(app.Instances()))
		tasks := fmt.Sprint(app.Tasks())
		var without []string
		if a.Topology != nil {
			all := app.List(a.Topology)
			tasks = fmt.Sprintf("%d of %d have an owner", app.Tasks(), len(all))
			for _, t := range all {
				if !t.IsOwned {
					without = append(without, t.Task.String())
				}
			}
		}
		fmt.Fprintf(w, "tasks      %s\n", tasks)
		fmt.Fprintf(w, "lag        %d offsets\n", app.Lag())
		fmt.Fprintf(w, "watermark  %s (the lowest of all tasks, as committed)\n", cli.EventTime(app.Watermark()))
		printFutureInputs(w, app.FutureInputs(time.Now()))
		switch {
		case len(app.Members) == 0:
			return errors.New("no instance runs: start one with streamrun run")
		case !strings.EqualFold(app.State, "Stable"):
			return errors.New("the group is rebalancing: look again in a few seconds")
		case len(without) > 0:
			return fmt.Errorf("nobody runs tasks %s: look again in a few seconds, then into the logs of the instances", strings.Join(without, ", "))
		}
		return nil
	})
}

func printFutureInputs(w io.Writer, inputs []inspect.Input) {
	for _, in := range inputs {
		fmt.Fprintf(w, "warning    %s, partition %d: watermark %s is more than a day ahead of the clock\n",
			in.Topic, in.Partition, cli.EventTime(in.Meta.Partition))
	}
	if len(inputs) > 0 {
		fmt.Fprintln(w, "           New records may be dropped as late. The instance's log names the record that caused this.")
		fmt.Fprintln(w, "           Set watermark.Strategy.MaxAhead on the source, then reset the application.")
	}
}

func inParens(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return " (" + strings.Join(names, ", ") + ")"
}

// viewCommand completes a command that shows what the brokers know of an app.
func viewCommand(
	cmd *cobra.Command, args cobra.PositionalArgs, open func(*cli.Connection, context.Context, string, ...string) error,
	show func(*cli.Connection, *inspect.App, io.Writer) error,
) *cobra.Command {
	a := cli.AddConnection(cmd)
	isJSON := cmd.Flags().Bool("json", false, "print what the brokers know as JSON")
	cmd.Args = args
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := open(a, cmd.Context(), args[0], args[1:]...); err != nil {
			return err
		}
		defer a.Close()
		app, err := inspect.Look(cmd.Context(), a.Admin, a.App)
		if errors.Is(err, inspect.ErrUnknown) && a.Topology != nil && cmd.Name() == "topics" {
			err = nil // it has not run yet
		}
		switch {
		case err != nil:
			return cli.Failed(fmt.Errorf("app %s: %w", a.App, err))
		case *isJSON:
			e := json.NewEncoder(cmd.OutOrStdout())
			e.SetIndent("", "  ")
			return cli.Failed(e.Encode(app))
		}
		return cli.Failed(show(a, app, cmd.OutOrStdout()))
	}
	return cmd
}

// topicsSet is the partitions of topics, all of them.
func topicsSet(details kadm.TopicDetails) kadm.TopicsSet {
	set := kadm.TopicsSet{}
	for _, d := range details {
		for p := range d.Partitions {
			set.Add(d.Topic, p)
		}
	}
	return set
}
