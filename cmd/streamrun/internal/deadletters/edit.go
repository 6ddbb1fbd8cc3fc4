package deadletters

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/sys/process"
)

type editFlags struct {
	target
	value, file, key string
	force            bool
}

func editCommand() *cobra.Command {
	var e editFlags
	cmd := &cobra.Command{
		Use:   "edit TOPIC ID",
		Short: "Change a dead letter's key or value before redriving it",
		Long: `edit replaces a dead letter with a copy that has a new key or value, and prints the ID of the copy. The value
comes from --value, --value-file or $EDITOR. All metadata is preserved.

` + topicHelp + `
If TOPIC is a job, edit rejects a key or value that the job could not decode.`,
		Example: `  streamrun dlq edit clicks-dead 0:17 --value '{"id":"c1","visitor":"ann","page":"home"}' --brokers localhost:9092
  EDITOR=vi streamrun dlq edit clicks-dead 0:17 --brokers localhost:9092
  EDITOR=vi streamrun dlq edit clickstream.job 0:17 --brokers localhost:9092`,
		Args: topicAndID,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("value") && e.file != "" {
				return errors.New("--value cannot be combined with --value-file")
			}
			l, err := e.findLetter(cmd.Context(), args)
			if err != nil {
				return err
			}
			defer e.Close()
			key, value, err := e.newContents(cmd, l)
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
	cmd.Flags().BoolVar(&e.force, "force", false, "write the edit even if the job cannot decode it")
	return cmd
}

// newContents returns the new key and value. Unless --force is set, it checks that the job can decode them.
func (e *editFlags) newContents(cmd *cobra.Command, l *dlq.Letter) (key, value []byte, err error) {
	key, value = l.Key, l.Value
	if cmd.Flags().Changed("key") {
		key = []byte(e.key)
	}
	fromEditor := false
	switch {
	case cmd.Flags().Changed("value"):
		value = []byte(e.value)
	case e.file != "":
		value, err = os.ReadFile(e.file)
	case !cmd.Flags().Changed("key"):
		fromEditor = true
		value, err = runEditor(cmd, l.Value)
	}
	if err != nil || e.force {
		return key, value, err
	}
	err = validateEdit(e.Topology, l, key, value)
	if err != nil && fromEditor {
		err = errors.Join(err, saveRejectedEdit(value))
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
	now, err := actor.Find(ctx, l.ID) // another command may have redriven, purged or replaced it
	if err != nil {
		return err
	}
	record := now.Edit(name, key, value, time.Now())
	if err := actor.CheckLimits(record); err != nil {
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

// runEditor opens value in $EDITOR and returns the result. An unchanged nil value stays nil instead of becoming empty.
func runEditor(cmd *cobra.Command, value []byte) ([]byte, error) {
	name := os.Getenv("EDITOR")
	if name == "" {
		return nil, errors.New("no new value" + remedy.List(
			"pass --value or --value-file",
			"set EDITOR",
		))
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
	edit := process.Shell(cmd.Context(), name, file)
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
