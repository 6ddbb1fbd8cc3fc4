package deadletters

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/sink/dlq"
)

func listCommand() *cobra.Command {
	var d *selection
	var limit int
	cmd := &cobra.Command{
		Use:   "list TOPIC",
		Short: "List dead letters",
		Long: `list shows open dead letters: those that have not been redriven, purged or replaced by an edit. If several
filter flags are given, a dead letter must match all of them.

` + topicHelp,
		Example: `  streamrun dlq list clicks-dead --brokers localhost:9092 --since 2h
  streamrun dlq list clickstream.job --brokers localhost:9092 --reason undecodable --json`,
		Args: oneTopic,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := d.parseFilter(); err != nil {
				return err
			}
			name, err := d.resolveTopic(cmd.Context(), args[0], args[1:])
			if err != nil {
				return err
			}
			defer d.Close()
			return cli.Failed(d.list(cmd.Context(), cmd.OutOrStdout(), name, limit))
		},
	}
	d = addFilter(cmd)
	cmd.Flags().IntVar(&limit, "limit", 50, "maximum `number` of dead letters to list; 0 for no limit")
	cmd.Flags().BoolVar(&d.filter.Closed, "all", false, "include dead letters that were redriven, purged or replaced")
	cmd.Flags().BoolVar(&d.isJSON, "json", false, "print one JSON object per dead letter")
	return cmd
}

func (d *selection) list(ctx context.Context, w io.Writer, name string, limit int) error {
	topic, err := dlq.Open(ctx, d.Client, name)
	if err != nil {
		return err
	}
	var t *cli.Table
	n, shown := 0, 0
	lines := json.NewEncoder(w)
	err = topic.Each(ctx, func(l *dlq.Letter) error {
		if !d.filter.Match(l) {
			return nil
		}
		if n++; limit > 0 && n > limit {
			return nil
		}
		shown++
		if d.isJSON {
			return lines.Encode(l)
		}
		if t == nil {
			t = cli.NewTable(w, "id", "first seen", "from", "operator", "reason", "attempts", "error")
		}
		reason := l.Reason
		if l.Status != "" {
			reason += " (" + l.Status + ")"
		}
		t.Row(l.ID, l.FirstSeen.UTC().Format(time.RFC3339), l.Origin, l.Operator, reason, l.Attempts, cli.Brief(l.Error, 70))
		return nil
	})
	if t != nil {
		err = errors.Join(err, t.Flush())
	}
	switch {
	case err != nil || d.isJSON:
	case n == 0:
		fmt.Fprintln(w, "no dead letters")
	case n > shown:
		fmt.Fprintf(w, "\n%d of %d dead letters; --limit 0 lists all\n", shown, n)
	}
	return err
}
