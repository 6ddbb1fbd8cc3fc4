package deadletters

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/sink/dlq"
)

// selection holds the filter flags of list, redrive and purge.
type selection struct {
	target
	filter       dlq.Filter
	ids          []string
	since, until string
}

func addFilter(cmd *cobra.Command) *selection {
	d := &selection{target: newTarget(cmd)}
	f := cmd.Flags()
	f.StringSliceVar(&d.ids, "letter", nil, "filter by dead letter `ids` (partition:offset)")
	f.StringVar(&d.filter.Topic, "from", "", "filter by source `topic`")
	f.StringVar(&d.filter.Operator, "operator", "", "filter by the `operator` that failed")
	f.StringVar(&d.filter.Reason, "reason", "", "filter by the `reason` that dlq list shows, such as undecodable, failed, too_large or late")
	f.StringVar(&d.filter.Error, "error", "", "filter by `text` in the error message (case-insensitive)")
	f.StringVar(&d.filter.Correlation, "correlation-id", "", "filter by correlation `id`")
	f.StringVar(&d.since, "since", "", "select dead letters first seen at or after this `time` (2026-03-02T09:00:00Z) or age (2h)")
	f.StringVar(&d.until, "until", "", "select dead letters first seen before this `time` or age")
	return d
}

// parseFilter parses --letter, --since and --until into d.filter.
func (d *selection) parseFilter() (err error) {
	var errs []error
	for _, text := range d.ids {
		id, err := dlq.ParseID(text)
		errs = append(errs, err)
		d.filter.IDs = append(d.filter.IDs, id)
	}
	if d.filter.Since, err = parseTimeOrAge(d.since); err != nil {
		errs = append(errs, fmt.Errorf("--since: %w", err))
	}
	if d.filter.Until, err = parseTimeOrAge(d.until); err != nil {
		errs = append(errs, fmt.Errorf("--until: %w", err))
	}
	return errors.Join(errs...)
}

// parseTimeOrAge parses an RFC 3339 timestamp, or a duration that is subtracted from the current time.
func parseTimeOrAge(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if age, err := time.ParseDuration(text); err == nil {
		return time.Now().Add(-age), nil
	}
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return t, fmt.Errorf("invalid time %q: expected a timestamp such as 2026-03-02T09:00:00Z or an age such as 2h30m", text)
	}
	return t, nil
}

// withSelection checks that either --all or a filter is given, connects, and calls f with the name of the dead-letter
// topic.
func (d *selection) withSelection(cmd *cobra.Command, args []string, all bool, f func(name string) error) error {
	if err := d.parseFilter(); err != nil {
		return err
	}
	if d.filter.IsZero() != all {
		return errors.New("specify either --all or at least one filter: --letter, --from, --operator, --reason, --error, " +
			"--correlation-id, --since or --until")
	}
	name, err := d.resolveTopic(cmd.Context(), args[0], args[1:])
	if err != nil {
		return err
	}
	defer d.Close()
	return cli.Failed(f(name))
}
