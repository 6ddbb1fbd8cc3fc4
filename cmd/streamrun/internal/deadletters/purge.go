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
		Short: "Discard dead letters permanently",
		Long: `purge asks for confirmation and marks the selected dead letters as purged. It then deletes the records that
precede the first open dead letter of each partition.

` + topicHelp,
		Example: `  streamrun dlq purge clicks-dead --reason undecodable --until 720h --brokers localhost:9092`,
		Args:    oneTopic,
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.withSelection(cmd, args, all, func(name string) error { return d.purge(cmd, name, yes) })
		},
	}
	d = addFilter(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "purge all open dead letters")
	cmd.Flags().BoolVar(&yes, "yes", false, "skip the confirmation prompt")
	return cmd
}

// purge starts its transaction only after confirmation, so that a pending prompt does not fence other dlq commands.
// Dead letters that arrive during the prompt are not purged.
func (d *selection) purge(cmd *cobra.Command, name string, yes bool) error {
	ctx := cmd.Context()
	snapshot, err := dlq.Open(ctx, d.Client, name)
	if err != nil {
		return err
	}
	n, hasClosed := 0, false
	if err := snapshot.Each(ctx, func(l *dlq.Letter) error {
		if d.filter.Match(l) {
			n++
		}
		hasClosed = hasClosed || l.Status != ""
		return nil
	}); err != nil {
		return err
	}
	deletesClosed := hasClosed && yes && d.filter.IsZero() // a redrive keeps some for a restore, and they may hold personal data
	if n == 0 && !deletesClosed {
		fmt.Fprintln(cmd.OutOrStdout(), "no dead letters")
		return nil
	}
	if err := cli.Confirm(cmd, yes, "Permanently purge %s from topic %s?", formatCount(n), name); err != nil {
		return err
	}
	a, err := dlq.Begin(ctx, d.Client, name, dlq.Purged)
	if err != nil {
		return err
	}
	defer a.End()
	err = a.Each(ctx, func(l *dlq.Letter) error {
		if !d.filter.Match(l) || !snapshot.Holds(l.ID) {
			return nil
		}
		return a.Close(ctx, l)
	})
	if err == nil {
		err = a.Commit(ctx)
	}
	fmt.Fprintln(cmd.OutOrStdout(), formatCountWithVerb(a.Done), "purged")
	if err != nil {
		return err
	}
	return a.Trim(ctx)
}
