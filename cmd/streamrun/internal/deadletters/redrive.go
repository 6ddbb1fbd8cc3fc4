package deadletters

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sink/dlq"
)

func redriveCommand() *cobra.Command {
	var d *selection
	var all, dry bool
	cmd := &cobra.Command{
		Use:   "redrive TOPIC",
		Short: "Send dead letters back to where they came from",
		Long: `redrive writes dead letters back to the topic and partition that they came from, as they were, and marks them
as redriven in the same transaction: to do it again, or after an interruption, does nothing twice. Should one
fail again, its dead letter counts the attempts on and keeps the time when it was first seen.

A redriven record passes the whole topology again: where a stream had gone several ways before the operator that
failed, the others see it a second time. A letter stays, and is named, if it cannot go back: its topic is gone or
takes no record of that size, or it is a result, which came from no topic.

` + topicHelp,
		Example: `  streamrun dlq redrive clicks-dead --all --brokers localhost:9092
  streamrun dlq redrive clicks-dead --operator parse --since 2h --dry-run --brokers localhost:9092`,
		Args: oneTopic,
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.act(cmd, args[0], all, func(name string) error {
				if dry {
					return d.rehearse(cmd, name)
				}
				return d.redrive(cmd, name)
			})
		},
	}
	d = addFilter(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "all that are open")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only say what would be done")
	return cmd
}

// eachRedriven calls f with the letters that were chosen, and the records that
// send them back. It says which of them have to stay.
func (d *selection) eachRedriven(cmd *cobra.Command, topic *dlq.Topic, f func(*dlq.Letter, *kgo.Record) error) error {
	return topic.Each(cmd.Context(), func(l *dlq.Letter) error {
		if !d.filter.Match(l) {
			return nil
		}
		r, err := topic.Redrive(l)
		var stays *dlq.StaysError
		if errors.As(err, &stays) {
			fmt.Fprintf(cmd.ErrOrStderr(), "left: %v\n", err)
			return nil
		}
		if err != nil {
			return err
		}
		return f(l, r)
	})
}

// rehearse says what redrive would do. It only reads, so that whoever redrives
// meanwhile is not disturbed.
func (d *selection) rehearse(cmd *cobra.Command, name string) error {
	topic, err := dlq.Open(cmd.Context(), d.Client, name)
	if err != nil {
		return err
	}
	to := map[string]int{}
	if err := d.eachRedriven(cmd, topic, func(_ *dlq.Letter, r *kgo.Record) error {
		to[r.Topic]++
		return nil
	}); err != nil {
		return err
	}
	for _, topic := range slices.Sorted(maps.Keys(to)) {
		fmt.Fprintf(cmd.OutOrStdout(), "would send %d to topic %s\n", to[topic], topic)
	}
	if len(to) == 0 {
		fmt.Fprintln(cmd.OutOrStdout(), "would send nothing")
	}
	return nil
}

func (d *selection) redrive(cmd *cobra.Command, name string) error {
	ctx := cmd.Context()
	a, err := dlq.Begin(ctx, d.Client, name, dlq.Redriven)
	if err != nil {
		return err
	}
	defer a.End()
	err = d.eachRedriven(cmd, a.Topic, func(l *dlq.Letter, r *kgo.Record) error { return a.Close(ctx, l, r) })
	if err == nil {
		err = a.Commit(ctx)
	}
	fmt.Fprintln(cmd.OutOrStdout(), were(a.Done), "sent back")
	if err != nil || a.Done == 0 {
		return err
	}
	return a.Trim(ctx)
}

// letters is n letters in words.
func letters(n int) string {
	switch n {
	case 0:
		return "no dead letter"
	case 1:
		return "1 dead letter"
	}
	return fmt.Sprintf("%d dead letters", n)
}

// were begins a sentence about n letters.
func were(n int) string {
	if n < 2 {
		return letters(n) + " was"
	}
	return letters(n) + " were"
}
