package deadletters

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/sink/dlq"
)

// selection are the flags of commands about several dead letters.
type selection struct {
	target
	filter       dlq.Filter
	ids          []string
	since, until string
}

func addFilter(cmd *cobra.Command) *selection {
	d := &selection{target: newTarget(cmd)}
	f := cmd.Flags()
	f.StringSliceVar(&d.ids, "letter", nil, "only those of these `ids`, partition:offset")
	f.StringVar(&d.filter.Topic, "from", "", "only those that came from this `topic`")
	f.StringVar(&d.filter.Operator, "operator", "", "only those that failed in this `operator`")
	f.StringVar(&d.filter.Reason, "reason", "", "only those of this `reason`: undecodable, failed, too_large, future, past or no_time")
	f.StringVar(&d.filter.Error, "error", "", "only those whose error contains this `text`, in any case")
	f.StringVar(&d.filter.Correlation, "correlation-id", "", "only those of this correlation `id`")
	f.StringVar(&d.since, "since", "", "only those first seen then or later: a `time`, as 2026-03-02T09:00:00Z, or an age, as 2h")
	f.StringVar(&d.until, "until", "", "only those first seen before that `time` or age")
	return d
}

// read completes the filter.
func (d *selection) read() (err error) {
	var errs []error
	for _, text := range d.ids {
		id, err := dlq.ParseID(text)
		errs = append(errs, err)
		d.filter.IDs = append(d.filter.IDs, id)
	}
	if d.filter.Since, err = moment(d.since); err != nil {
		errs = append(errs, fmt.Errorf("--since: %w", err))
	}
	if d.filter.Until, err = moment(d.until); err != nil {
		errs = append(errs, fmt.Errorf("--until: %w", err))
	}
	return errors.Join(errs...)
}

// moment reads a time or an age.
func moment(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if age, err := time.ParseDuration(text); err == nil {
		return time.Now().Add(-age), nil
	}
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return t, fmt.Errorf("%q is neither a time, as 2026-03-02T09:00:00Z, nor an age, as 2h30m", text)
	}
	return t, nil
}

// act runs f with the name of a topic, if it is said which letters of it are
// meant.
func (d *selection) act(cmd *cobra.Command, target string, all bool, f func(name string) error) error {
	if err := d.read(); err != nil {
		return err
	}
	if d.filter.IsZero() != all {
		return errors.New("which ones? Give --all, or what chooses some: --letter, --from, --operator, --reason, --error, " +
			"--correlation-id, --since or --until")
	}
	name, err := d.letters(cmd.Context(), target)
	if err != nil {
		return err
	}
	defer d.Close()
	return cli.Failed(f(name))
}
