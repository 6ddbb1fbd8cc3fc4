package deadletters

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/sink/dlq"
)

// A redriver is one run of the redrive command.
type redriver struct {
	*selection
	allowRepeats bool
	doubtful     int // dead letters that were skipped for lack of that flag
}

func redriveCommand() *cobra.Command {
	d := &redriver{}
	var all, dry bool
	cmd := &cobra.Command{
		Use:   "redrive TOPIC",
		Short: "Send dead letters back to their source topic",
		Long: `redrive writes dead letters back to their original topic and partition, and marks them as redriven in the same
transaction. Repeating or resuming a redrive therefore creates no duplicates. If a record fails again, its new dead
letter continues the attempt count and keeps the first-seen time.

A redriven record takes effect once: it resumes at the operator that failed, and other branches do not process it
again. If that cannot be guaranteed, the dead letter stays open and the command exits with 1, unless you pass
--allow-repeats. If only the job can tell, it returns the record as a new dead letter that gives the reason.

A dead letter is skipped and reported if its source topic no longer exists, if it is too large for that topic, or
if it is a computed result that has no source record.

` + topicHelp,
		Example: `  streamrun dlq redrive clicks-dead --all --brokers localhost:9092
  streamrun dlq redrive clicks-dead --operator parse --since 2h --dry-run --brokers localhost:9092`,
		Args: oneTopic,
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.withSelection(cmd, args[0], all, func(name string) error {
				run := d.redrive
				if dry {
					run = d.dryRun
				}
				if err := run(cmd, name); err != nil || d.doubtful == 0 {
					return err
				}
				return fmt.Errorf("%s skipped: pass --%s to accept repeated effects, or use purge",
					formatCountWithVerb(d.doubtful), flow.ForceFlag)
			})
		},
	}
	d.selection = addFilter(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "redrive all open dead letters")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "print what would be redriven without writing anything")
	cmd.Flags().BoolVar(&d.allowRepeats, flow.ForceFlag, false, "also redrive records that may take effect twice")
	return cmd
}

// eachRedriven calls f with each selected dead letter and the record that redrives it. Dead letters that cannot be
// redriven are reported on standard error.
func (d *redriver) eachRedriven(cmd *cobra.Command, topic *dlq.Topic, f func(*dlq.Letter, *kgo.Record) error) error {
	return topic.Each(cmd.Context(), func(l *dlq.Letter) error {
		if !d.filter.Match(l) {
			return nil
		}
		if d.allowRepeats {
			l.Force()
		}
		r, err := topic.Redrive(l)
		var skipped *dlq.RedriveError
		if errors.As(err, &skipped) {
			fmt.Fprintf(cmd.ErrOrStderr(), "skipped: %v\n", err)
			return nil
		}
		if err != nil {
			return err
		}
		if doubt := l.Doubt(); doubt != "" && !d.allowRepeats {
			d.doubtful++
			fmt.Fprintf(cmd.ErrOrStderr(), "skipped: dead letter %v may take effect twice: %s\n", l.ID, doubt)
			return nil
		}
		return f(l, r)
	})
}

// dryRun prints what redrive would do. It only reads, so it does not fence a concurrent redrive.
func (d *redriver) dryRun(cmd *cobra.Command, name string) error {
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
		fmt.Fprintf(cmd.OutOrStdout(), "would redrive %d to topic %s\n", to[topic], topic)
	}
	if len(to) == 0 {
		fmt.Fprintln(cmd.OutOrStdout(), "no dead letters to redrive")
	}
	return nil
}

func (d *redriver) redrive(cmd *cobra.Command, name string) error {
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
	fmt.Fprintln(cmd.OutOrStdout(), formatCountWithVerb(a.Done), "redriven")
	if err != nil || a.Done == 0 {
		return err
	}
	return a.Trim(ctx)
}

// formatCount returns a phrase such as "2 dead letters".
func formatCount(n int) string {
	switch n {
	case 0:
		return "no dead letter"
	case 1:
		return "1 dead letter"
	}
	return fmt.Sprintf("%d dead letters", n)
}

// formatCountWithVerb returns a phrase such as "2 dead letters were".
func formatCountWithVerb(n int) string {
	if n < 2 {
		return formatCount(n) + " was"
	}
	return formatCount(n) + " were"
}
