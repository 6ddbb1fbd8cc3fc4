package deadletters

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/sink/dlq"
)

func purgeCommand() *cobra.Command {
	var d *selection
	var all, yes bool
	cmd := &cobra.Command{
		Use:   "purge TOPIC",
		Short: "Give dead letters up",
		Long: `purge marks dead letters as purged, and deletes the head of the topic in which none is open. It asks first.

` + topicHelp,
		Example: `  streamrun dlq purge clicks-dead --reason undecodable --until 720h --brokers localhost:9092`,
		Args:    oneTopic,
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.act(cmd, args[0], all, func(name string) error { return d.purge(cmd, name, yes) })
		},
	}
	d = addFilter(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "all that are open")
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask")
	return cmd
}

// purge looks before it asks, and acts only then: whoever acts on the topic while
// the user thinks is not disturbed. What came meanwhile was not asked about, and
// stays.
func (d *selection) purge(cmd *cobra.Command, name string, yes bool) error {
	ctx := cmd.Context()
	asked, err := dlq.Open(ctx, d.Client, name)
	if err != nil {
		return err
	}
	n := 0
	if err := asked.Each(ctx, func(l *dlq.Letter) error {
		if d.filter.Match(l) {
			n++
		}
		return nil
	}); err != nil {
		return err
	}
	if n == 0 {
		fmt.Fprintln(cmd.OutOrStdout(), "no dead letters")
		return nil
	}
	if err := cli.Confirm(cmd, yes, "Give %s of topic %s up for good?", letters(n), name); err != nil {
		return err
	}
	a, err := dlq.Begin(ctx, d.Client, name, dlq.Purged)
	if err != nil {
		return err
	}
	defer a.End()
	err = a.Each(ctx, func(l *dlq.Letter) error {
		if !d.filter.Match(l) || !asked.Holds(l.ID) {
			return nil
		}
		return a.Close(ctx, l)
	})
	if err == nil {
		err = a.Commit(ctx)
	}
	fmt.Fprintln(cmd.OutOrStdout(), were(a.Done), "purged")
	if err != nil {
		return err
	}
	return a.Trim(ctx)
}
