package deadletters

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/sink/dlq"
)

// edits are the flags of edit.
type edits struct {
	target
	value, file, key string
	force            bool
}

func editCommand() *cobra.Command {
	var e edits
	cmd := &cobra.Command{
		Use:   "edit TOPIC ID",
		Short: "Change what a dead letter holds, before it is redriven",
		Long: `edit replaces a dead letter by one with another value: that of --value, of a file, or what an editor ($EDITOR)
makes of it. All else that is known of it stays. The new one has another id, which is printed.

` + topicHelp + `
Given the job, edit knows what it reads from the topic that the record came from, and refuses what it could not decode.`,
		Example: `  streamrun dlq edit clicks-dead 0:17 --value '{"id":"c1","visitor":"ann","page":"home"}' --brokers localhost:9092
  EDITOR=vi streamrun dlq edit clicks-dead 0:17 --brokers localhost:9092
  EDITOR=vi streamrun dlq edit clickstream.job 0:17 --brokers localhost:9092`,
		Args: topicAndID,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("value") && e.file != "" {
				return errors.New("give --value or --value-file, not both")
			}
			l, err := e.letter(cmd.Context(), args)
			if err != nil {
				return err
			}
			defer e.Close()
			key, value, err := e.changed(cmd, l)
			if err == nil {
				err = e.edit(cmd, l, key, value)
			}
			return cli.Failed(err)
		},
	}
	e.target = newTarget(cmd)
	cmd.Flags().StringVar(&e.value, "value", "", "the new `value`")
	cmd.Flags().StringVar(&e.file, "value-file", "", "`file` with the new value")
	cmd.Flags().StringVar(&e.key, "key", "", "the new `key`")
	cmd.Flags().BoolVar(&e.force, "force", false, "write it though the job cannot decode it")
	return cmd
}

// changed returns what the letter is to hold, if the job can decode it.
func (e *edits) changed(cmd *cobra.Command, l *dlq.Letter) (key, value []byte, err error) {
	key, value = l.Key, l.Value
	if cmd.Flags().Changed("key") {
		key = []byte(e.key)
	}
	isTyped := false
	switch {
	case cmd.Flags().Changed("value"):
		value = []byte(e.value)
	case e.file != "":
		value, err = os.ReadFile(e.file)
	case !cmd.Flags().Changed("key"):
		isTyped = true
		value, err = editor(cmd, l.Value)
	}
	if err != nil || e.force {
		return key, value, err
	}
	err = decodes(e.Topology, l, key, value)
	if err != nil && isTyped {
		err = errors.Join(err, keep(value))
	}
	return key, value, err
}

func (a target) edit(cmd *cobra.Command, l *dlq.Letter, key, value []byte) error {
	ctx := cmd.Context()
	if flow.Same(key, l.Key) && flow.Same(value, l.Value) {
		fmt.Fprintln(cmd.OutOrStdout(), "nothing was changed")
		return nil
	}
	name := a.App
	actor, err := dlq.Begin(ctx, a.Client, name, dlq.Replaced)
	if err != nil {
		return err
	}
	defer actor.End()
	now, err := actor.Find(ctx, l.ID) // it may have been closed meanwhile
	if err != nil {
		return err
	}
	record := now.Edit(name, key, value, time.Now())
	if err := actor.Takes(record); err != nil {
		return err
	}
	if err := actor.Close(ctx, now, record); err != nil {
		return err
	}
	if err := actor.Commit(ctx); err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "dead letter %v was replaced by %v\n", l.ID, dlq.ID{Partition: record.Partition, Offset: record.Offset})
	return nil
}

// editor lets the user change a value in his editor. One that he leaves alone stays what it is: no value is no empty one.
func editor(cmd *cobra.Command, value []byte) ([]byte, error) {
	name := os.Getenv("EDITOR")
	if name == "" {
		return nil, errors.New("give --value or --value-file, or set EDITOR to the editor to use")
	}
	dir, err := os.MkdirTemp("", "streamrun-edit-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "value")
	if err := os.WriteFile(file, value, 0o600); err != nil {
		return nil, err
	}
	edit := exec.CommandContext(cmd.Context(), "sh", "-c", name+` "$1"`, "sh", file)
	edit.Stdin, edit.Stdout, edit.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := edit.Run(); err != nil {
		return nil, fmt.Errorf("the editor %s failed, and nothing was changed: %w", name, err)
	}
	changed, err := os.ReadFile(file)
	if bytes.Equal(changed, value) {
		changed = value
	}
	return changed, err
}
