package sagas

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/query/jsonview"
)

const (
	writeTimeout = time.Minute
	retryBatch   = 1000
)

// A request is an operator's record in the reply topic. The job rejects it unless ID and Attempt still match, so a request
// never acts on a state that the operator has not seen.
type request struct {
	Action  string `json:"action"`
	ID      string `json:"id"`
	Attempt int    `json:"attempt,omitempty"`
	Reason  string `json:"reason,omitempty"`

	key string
}

func stepRequest(action string, s State, reason string) request {
	return request{Action: action, ID: s.Command, Attempt: s.Attempt, Reason: reason, key: s.Key}
}

// write produces requests to the reply topic, and returns the last one's topic/partition/offset.
func (d Definition) write(ctx context.Context, requests ...request) (position string, err error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	topics, err := kadm.NewClient(d.job.Client).ListTopics(ctx, d.Replies)
	if err = errors.Join(err, topics.Error()); err != nil || len(topics[d.Replies].Partitions) == 0 {
		return "", fmt.Errorf("cannot find the partitions of reply topic %s: %w", d.Replies, err)
	}
	var last *kgo.Record
	var records []*kgo.Record
	for _, r := range requests {
		key, escaped := jsonview.Unescape(r.key)
		if !escaped {
			key = []byte(r.key)
		}
		value, _ := json.Marshal(r) // strings and integers cannot fail
		last = &kgo.Record{Topic: d.Replies, Key: key, Value: value, Partition: flow.Murmur2.Place(key, int32(len(topics[d.Replies].Partitions)))}
		records = append(records, last)
	}
	if err := d.job.Client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return "", fmt.Errorf("cannot write to reply topic %s: %w", d.Replies, err)
	}
	return fmt.Sprintf("%s/%d/%d", last.Topic, last.Partition, last.Offset), nil
}

// submit writes a request, waits until the job has processed it, and prints the saga's new state.
func (c *subcommand) submit(r request, tookEffect func(now State) bool) error {
	d := c.sagas[0]
	position, err := d.write(c.Context(), r)
	if err != nil {
		return err
	}
	now, err := d.get(c.Context(), c.key, position)
	if err != nil {
		return fmt.Errorf("the request is written at %s, but its outcome is unknown; check it with streamrun saga show: %w", position, err)
	}
	if !tookEffect(now) {
		return fmt.Errorf("%s had no effect: %s", r.Action, now.summary())
	}
	_, err = fmt.Fprintf(c.OutOrStdout(), "Done: %s.\n", now.summary())
	return err
}

func (s State) summary() string {
	text := fmt.Sprintf("saga %s is %s", s.printedKey(), s.printedPhase())
	if s.isOpen() {
		text += " (" + s.printedStep() + ")"
	}
	if s.Stuck {
		text += ": " + cli.EscapeControls(s.Error)
	}
	return text
}

// movedFrom returns a function that reports whether a saga has left the stuck state old.
func movedFrom(old State) func(State) bool {
	return func(s State) bool {
		return !s.Stuck || s.Command != old.Command || s.Attempt != old.Attempt || !slices.Equal(s.Done, old.Done)
	}
}

// getStuck returns the saga of the KEY argument, which must be stuck.
func (c *subcommand) getStuck() (State, error) {
	s, err := c.sagas[0].get(c.Context(), c.key, "")
	if err == nil && !s.Stuck {
		err = fmt.Errorf("%s applies only to a stuck saga, but %s", c.Name(), s.summary())
	}
	return s, err
}

func retryCommand() *cobra.Command {
	var all bool
	c := newSubcommand("retry JOB KEY|--all", func() bool { return !all }, func(c *subcommand) error {
		if all {
			return retryAll(c)
		}
		s, err := c.getStuck()
		if err != nil {
			return err
		}
		return c.submit(stepRequest("retry", s, ""), movedFrom(s))
	})
	c.Short = "Send the command of a stuck saga again"
	c.Long = `retry gives the current command of a stuck saga a new set of attempts. The command keeps its ID, so a participant that
has already acted only repeats its reply. With --all, retry writes a request for every stuck saga and does not wait.` + commonHelp
	c.Example = `  streamrun saga retry shop.job order-17 --brokers localhost:9092
  streamrun saga retry shop.job --all --brokers localhost:9092`
	c.Flags().BoolVar(&all, "all", false, "retry all stuck sagas")
	return c.Command
}

func retryAll(c *subcommand) error {
	written := 0
	defer func() { fmt.Fprintf(c.OutOrStdout(), "Retries requested: %d.\n", written) }()
	for _, d := range c.sagas {
		var batch []request
		flush := func(least int) error {
			if len(batch) < least {
				return nil
			}
			if _, err := d.write(c.Context(), batch...); err != nil {
				return err
			}
			written, batch = written+len(batch), batch[:0]
			return nil
		}
		for s, err := range d.List(c.Context(), true) {
			if err != nil {
				return err
			}
			batch = append(batch, stepRequest("retry", s, ""))
			if err := flush(retryBatch); err != nil {
				return err
			}
		}
		if err := flush(1); err != nil {
			return err
		}
	}
	return nil
}

// irreversible holds the flags of a request that cannot be undone.
type irreversible struct {
	yes    bool
	reason string
}

func (o *irreversible) addFlags(c *subcommand) {
	c.Flags().BoolVar(&o.yes, "yes", false, "skip the confirmation prompt")
	c.Flags().StringVar(&o.reason, "reason", "", "`text` to record with the request")
}

func skipCommand() *cobra.Command {
	var o irreversible
	c := newSubcommand("skip JOB KEY", always, func(c *subcommand) error {
		s, err := c.getStuck()
		if err != nil {
			return err
		}
		if err := cli.Confirm(c.Command, o.yes, "The %s\nContinue as if that step had succeeded?", s.summary()); err != nil {
			return err
		}
		return c.submit(stepRequest("skip", s, o.reason), movedFrom(s))
	})
	c.Short = "Continue a stuck saga as if its command had succeeded"
	c.Long = `skip continues a stuck saga as if its current command had succeeded. Use it after you have done or undone the step by
hand. The step's Apply function does not run. If the saga is stuck because steps were removed from its definition, skip
makes it forget those steps instead.` + commonHelp
	c.Example = `  streamrun saga skip shop.job order-17 --reason "refunded by hand" --brokers localhost:9092`
	o.addFlags(c)
	return c.Command
}

func cancelCommand() *cobra.Command {
	var o irreversible
	c := newSubcommand("cancel JOB KEY", always, func(c *subcommand) error {
		s, err := c.sagas[0].get(c.Context(), c.key, "")
		switch {
		case err != nil:
			return err
		case s.Phase != running:
			return fmt.Errorf("cancel applies only to a running saga, but %s", s.summary())
		case !s.Cancelable:
			return fmt.Errorf("cannot cancel after the pivot's command has been sent: %s", s.summary())
		}
		if err := cli.Confirm(c.Command, o.yes, "The %s\nUndo its steps?", s.summary()); err != nil {
			return err
		}
		return c.submit(request{Action: "cancel", ID: s.ID, Reason: o.reason, key: s.Key},
			func(now State) bool { return now.Phase == compensating || now.Phase == compensated })
	})
	c.Short = "Make a running saga undo its steps"
	c.Long = `cancel makes a running saga undo its current step and the earlier ones. It is rejected once the command of the pivot
has been sent.` + commonHelp
	c.Example = `  streamrun saga cancel shop.job order-17 --reason "customer called" --brokers localhost:9092`
	o.addFlags(c)
	return c.Command
}
