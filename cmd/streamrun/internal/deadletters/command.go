// Package deadletters is the commands of streamrun dlq, for people who look at
// dead letters, mend them and send them back.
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

// topicHelp says what commands about dead letters take.
const topicHelp = `TOPIC is a topic of dead letters, or a job that has one. A dead letter's ID is partition:offset.`

// Command is streamrun dlq with what is below it.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dlq",
		Short: "Look at dead letters, mend them and send them back",
		Long: `A record that cannot be decoded, processed or written becomes a dead letter where the job says so
(stream.DeadLetter): its bytes as they were, with what went wrong in headers, in the same transaction.

` + topicHelp,
	}
	cmd.AddCommand(listCommand(), showCommand(), editCommand(), redriveCommand(), purgeCommand())
	return cmd
}

// A target is the topic of dead letters that a command is about.
type target struct {
	*cli.Connection
	isJSON bool
}

func newTarget(cmd *cobra.Command) target { return target{Connection: cli.AddConnection(cmd)} }

// letters connects, and returns the name of the dead-letter topic that target
// names.
func (a target) letters(ctx context.Context, target string) (string, error) {
	if err := a.Open(ctx, target); err != nil {
		return "", err
	}
	if a.Topology == nil {
		return a.App, nil
	}
	switch topics := a.Topology.With(describe.DeadLetter); len(topics) {
	case 0:
		return "", cli.Failed(fmt.Errorf("job %s has no topic of dead letters: no policy of it is stream.DeadLetter", target))
	case 1:
		a.App = topics[0]
		return a.App, nil
	default:
		return "", cli.Failed(fmt.Errorf("job %s has several topics of dead letters: give one of %s", target, strings.Join(topics, ", ")))
	}
}

func oneTopic(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return errors.New("which dead letters? Give their topic, or a job that has one")
	}
	return nil
}

func topicAndID(cmd *cobra.Command, args []string) error {
	if len(args) != 2 {
		return errors.New("which dead letter? Give its topic, or a job that has one, and its id, as 0:17")
	}
	_, err := dlq.ParseID(args[1])
	return err
}

// letter reads the letter that the arguments of a command name.
func (a target) letter(ctx context.Context, args []string) (*dlq.Letter, error) {
	id, err := dlq.ParseID(args[1])
	if err != nil {
		return nil, err
	}
	name, err := a.letters(ctx, args[0])
	if err != nil {
		return nil, err
	}
	topic, err := dlq.Open(ctx, a.Client, name)
	if err != nil {
		return nil, cli.Failed(err)
	}
	l, err := topic.Find(ctx, id)
	return l, cli.Failed(err)
}
