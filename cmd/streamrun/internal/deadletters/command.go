// Package deadletters implements streamrun dlq, which lists, edits, redrives and purges dead letters.
package deadletters

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/sink/dlq"
)

// topicHelp is the help text for the TOPIC and ID arguments.
const topicHelp = `TOPIC is a dead-letter topic, or a job that has one. The ID of a dead letter is partition:offset.`

// Command returns the streamrun dlq command and its subcommands.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dlq",
		Short: "Inspect, edit, redrive and purge dead letters",
		Long: `With the stream.DeadLetter error policy, a record that cannot be decoded, processed or produced is written to a
dead-letter topic as part of the job's transaction. The dead letter has the original key and value, and its
headers describe the error.

` + topicHelp,
	}
	cmd.AddCommand(listCommand(), showCommand(), editCommand(), redriveCommand(), purgeCommand())
	return cmd
}

// A target is the dead-letter topic that a command operates on.
type target struct {
	*cli.Connection
	isJSON bool
}

func newTarget(cmd *cobra.Command) target { return target{Connection: cli.AddConnection(cmd)} }

// resolveTopic connects to the brokers and returns the dead-letter topic for target, which is a topic name or a job.
func (a target) resolveTopic(ctx context.Context, target string, jobFlags []string) (string, error) {
	if err := a.Open(ctx, target, jobFlags...); err != nil {
		return "", err
	}
	if a.Topology == nil {
		return a.App, nil
	}
	topics := a.Topology.With(describe.DeadLetter)
	if len(topics) == 0 { // otherwise the late topic must be named
		topics = a.Topology.DeadLetterTopics()
	}
	switch len(topics) {
	case 0:
		return "", cli.Failed(fmt.Errorf("job %s has no dead-letter topic: it does not use the stream.DeadLetter policy", target))
	case 1:
		a.App = topics[0]
		return a.App, nil
	default:
		return "", cli.Failed(fmt.Errorf("job %s has several dead-letter topics: specify one of %s", target, strings.Join(topics, ", ")))
	}
}

// ownArgs returns the number of arguments before the job's own flags. "--" may also precede the wanted ones, to protect a leading dash.
func ownArgs(cmd *cobra.Command, args []string, want int) int {
	if cmd.ArgsLenAtDash() == want {
		return want
	}
	return len(args)
}

func oneTopic(cmd *cobra.Command, args []string) error {
	if ownArgs(cmd, args, 1) != 1 {
		return errors.New("expected one argument: a dead-letter topic, or a job that has one")
	}
	return nil
}

// inputSuffix follows the ID of a dead letter to select its saved input.
const inputSuffix = "/input"

func topicAndID(cmd *cobra.Command, args []string) error {
	if ownArgs(cmd, args, 2) != 2 {
		return errors.New("expected two arguments: a dead-letter topic (or a job that has one) and a dead letter ID such as 0:17")
	}
	_, err := dlq.ParseID(strings.TrimSuffix(args[1], inputSuffix))
	return err
}

// findLetter reads the dead letter identified by the TOPIC and ID arguments. The caller must call Close, even after an error.
func (a target) findLetter(cmd *cobra.Command, args []string) (*dlq.Letter, error) {
	ctx := cmd.Context()
	id, err := dlq.ParseID(strings.TrimSuffix(args[1], inputSuffix))
	if err != nil {
		return nil, err
	}
	a.KeepJob = true
	name, err := a.resolveTopic(ctx, args[0], args[2:])
	if err != nil {
		return nil, err
	}
	topic, err := dlq.Open(ctx, a.Client, name)
	if err != nil {
		return nil, cli.Failed(err)
	}
	l, err := topic.Find(ctx, id)
	if err != nil {
		return nil, cli.Failed(err)
	}
	if err := topic.LoadValue(ctx, l); err != nil { // an edit can still supply a value
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", err)
	}
	return l, nil
}
