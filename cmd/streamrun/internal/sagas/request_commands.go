package sagas

import (
	"cmp"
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
	requestBatch = 1000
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

// stepRequest refers to the current command, or to the saga if that has ended.
func stepRequest(action string, s State, reason string) request {
	return request{Action: action, ID: cmp.Or(s.Command, s.ID), Attempt: s.Attempt, Reason: reason, key: s.Key}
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

// writeAll writes requests in batches, and adds the written ones to count.
func (d Definition) writeAll(ctx context.Context, requests []request, count *int) error {
	for batch := range slices.Chunk(requests, requestBatch) {
		if _, err := d.write(ctx, batch...); err != nil {
			return err
		}
		*count += len(batch)
	}
	return nil
}

// submit writes a request for s, waits until the job has processed it, and prints the saga's new state.
func (c *subcommand) submit(s State, r request, tookEffect func(now State) bool) error {
	d := c.sagas[0]
	position, err := d.write(c.Context(), r)
	if err != nil {
		return err
	}
	all, err := d.ofKey(c.Context(), c.key, position)
	i := slices.IndexFunc(all, func(now State) bool { return now.ID == s.ID })
	if err == nil && i < 0 {
		err = errors.New("the saga has expired")
	}
	if err != nil {
		return fmt.Errorf("the request is written at %s, but its outcome is unknown; check it with streamrun saga show: %w", position, err)
	}
	now := all[i]
	if !tookEffect(now) {
		return fmt.Errorf("%s had no effect: %s", r.Action, now.summary())
	}
	_, err = fmt.Fprintf(c.OutOrStdout(), "Done: %s.\n", now.summary())
	return err
}

func (s State) summary() string {
	text := "saga " + s.printedKey()
	if s.Tenant != "" {
		text += fmt.Sprintf(" of tenant %q", s.Tenant)
	}
	text += " is " + s.printedPhase()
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
	s, err := c.selected()
	if err == nil && !s.Stuck {
		err = fmt.Errorf("%s applies only to a stuck saga, but %s", c.Name(), s.summary())
	}
	return s, err
}

func retryCommand() *cobra.Command {
	c := newBulkSubcommand("retry", func(c *subcommand) error {
		s, err := c.getStuck()
		switch {
		case err != nil:
			return err
		case !s.isOpen():
			return fmt.Errorf("an ended saga has no command to retry; correct its effects in the other services by hand, then use "+
				"streamrun saga skip: %s", s.summary())
		}
		return c.submit(s, stepRequest("retry", s, ""), movedFrom(s))
	}, retryAll)
	c.Short = "Send the command of a stuck saga again"
	c.Long = `retry gives the current command of a stuck saga a new set of attempts. The command keeps its ID, so a participant that
has already acted only repeats its reply. With --all, retry writes a request for every stuck saga and does not wait.
` + selectionHelp + commonHelp
	c.Example = `  streamrun saga retry shop.job order-17 --brokers localhost:9092
  streamrun saga retry shop.job --all --brokers localhost:9092
  streamrun saga retry shop.job --all --step charge --reason-contains "timed out" --brokers localhost:9092`
	return c.Command
}

const selectionHelp = `--tenant, --step and --reason-contains narrow --all to the sagas that match all of them; list --stuck shows those.`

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
	c := newBulkSubcommand("skip", func(c *subcommand) error {
		s, err := c.getStuck()
		if err != nil {
			return err
		}
		prompt := "Continue as if that step had succeeded?"
		if !s.isOpen() {
			prompt = "Mark it as resolved?"
		}
		if err := cli.Confirm(c.Command, o.yes, "The %s\n%s", s.summary(), prompt); err != nil {
			return err
		}
		return c.submit(s, stepRequest("skip", s, o.reason), movedFrom(s))
	}, func(c *subcommand) error { return skipAll(c, o) })
	c.Short = "Continue a stuck saga as if its command had succeeded"
	c.Long = `skip continues a stuck saga as if its current command had succeeded. Use it after you have done or undone the step by
hand. The step's Apply function does not run. If the saga is stuck because steps were removed from its definition, skip
makes it forget those steps instead. If it has ended, and is stuck because a reply contradicts its outcome, skip marks it
as resolved.

With --all, skip counts the stuck sagas by step, asks once, writes a request for each and does not wait.
` + selectionHelp + commonHelp
	c.Example = `  streamrun saga skip shop.job order-17 --reason "refunded by hand" --brokers localhost:9092
  streamrun saga skip shop.job --all --step mail --reason "sent by hand" --brokers localhost:9092`
	o.addFlags(c)
	return c.Command
}

func cancelCommand() *cobra.Command {
	var o irreversible
	c := newSubcommand("cancel JOB KEY", always, func(c *subcommand) error {
		s, err := c.selected()
		switch {
		case err != nil:
			return err
		case s.Phase != running:
			return fmt.Errorf("cancel applies only to a running saga, but %s", s.summary())
		case !s.Cancelable:
			return fmt.Errorf("cannot cancel after the pivot's command has been sent (the pivot is the step of a saga that cannot "+
				"be undone): %s", s.summary())
		}
		if err := cli.Confirm(c.Command, o.yes, "The %s\nUndo its steps?", s.summary()); err != nil {
			return err
		}
		return c.submit(s, request{Action: "cancel", ID: s.ID, Reason: o.reason, key: s.Key},
			func(now State) bool { return now.Phase == compensating || now.Phase == compensated })
	})
	c.Short = "Make a running saga undo its steps"
	c.Long = `cancel makes a running saga undo its current step and the earlier ones. It is rejected once the command of the pivot
has been sent.` + commonHelp
	c.Example = `  streamrun saga cancel shop.job order-17 --reason "customer called" --brokers localhost:9092`
	o.addFlags(c)
	return c.Command
}
