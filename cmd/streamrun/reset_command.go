package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/sys/sleep"
)

func resetCommand() *cobra.Command {
	var a *cli.Connection
	var execute bool
	var dirs []string
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "reset JOB",
		Short: "Delete an application's offsets, internal topics and local state",
		Long: `reset deletes an application's committed offsets, its changelog and repartition topics, and the state
directories given by --dir. It is a dry run unless --execute is given. Stop all instances first.

Internal topics are identified from the topology and from the inventory topic, which also lists those of earlier
versions of the job. Topics are never selected by name prefix.

The topic of late records, APP-weir-late, is deleted too.

Source, sink and dead-letter topics are not changed, so the next run writes its output to them a second time.
The same applies to database sinks (Stream.Into): empty their tables yourself.

` + cli.JobHelp,
		Example: `  streamrun reset clickstream.job --brokers localhost:9092 --dir ./state
  streamrun reset clickstream.job --brokers localhost:9092 --dir ./state --execute`,
		Args: cli.OneJob,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := a.OpenJob(cmd.Context(), args[0], args[1:]...); err != nil {
				return err
			}
			defer a.Close()
			r := reset{Connection: a, out: cmd.OutOrStdout(), errOut: cmd.ErrOrStderr(), execute: execute, wait: wait}
			return cli.Failed(r.run(cmd.Context(), dirs))
		},
	}
	a = cli.AddConnection(cmd)
	cmd.Flags().BoolVar(&execute, "execute", false, "perform the reset instead of a dry run")
	addGroupWait(cmd, &wait)
	cmd.Flags().StringSliceVar(&dirs, "dir", nil, "local state `directories` to delete, or their parent directory")
	return cmd
}

// reset holds the options and outputs of one invocation of streamrun reset.
type reset struct {
	*cli.Connection
	out     io.Writer
	errOut  io.Writer // progress messages
	execute bool
	wait    time.Duration
}

func (r *reset) run(ctx context.Context, dirs []string) error {
	states, err := r.findStateDirs(dirs)
	if err != nil {
		return err
	}
	hasOffsets, err := r.awaitEmptyGroup(ctx)
	if err != nil {
		return err
	}
	own, err := r.findInternalTopics(ctx)
	if err != nil {
		return err
	}
	defer r.printSimilarTopics(own)
	if !hasOffsets && len(own.Topics)+len(states) == 0 && own.Inventory == "" {
		fmt.Fprintf(r.out, "application %s has nothing to reset\n", r.App)
		return nil
	}
	verb := "would delete"
	if r.execute {
		verb = "deleted"
	}
	// Delete the offsets first, in case the reset is interrupted. Without offsets, the application refuses to start on
	// leftover internal topics. With offsets, it would resume without its state.
	if hasOffsets {
		if r.execute {
			deleted, err := r.Admin.DeleteGroup(ctx, r.App)
			if err = client.WithMessage(cmp.Or(err, deleted.Err), deleted.ErrMessage); err != nil {
				return fmt.Errorf("cannot delete the offsets of consumer group %s: %w", r.App, err)
			}
		}
		fmt.Fprintf(r.out, "%s the committed offsets of group %s\n", verb, r.App)
	}
	for _, dir := range states {
		if r.execute {
			if err := os.RemoveAll(dir); err != nil {
				return fmt.Errorf("cannot delete state directory: %w", err)
			}
		}
		fmt.Fprintf(r.out, "%s state directory %s\n", verb, dir)
	}
	if err := r.deleteTopics(ctx, own, verb); err != nil {
		return err
	}
	for _, s := range r.Topology.Sagas() {
		fmt.Fprintf(r.out, "\nAfter a reset, saga %s runs all retained starts again and sends their commands. It repeats only the decisions\n"+
			"that topic %s has retained.\n", s.Name, s.Replies)
	}
	if !r.execute {
		fmt.Fprintln(r.out, "\nDry run: nothing was deleted. Add --execute to perform the reset; it cannot be undone.")
	}
	return nil
}

// Deleted topics can remain in broker metadata for a while.
const (
	deletionTimeout      = 30 * time.Second
	deletionPollInterval = 50 * time.Millisecond
)

// awaitEmptyGroup waits for the consumer group to become empty and reports whether it has committed offsets.
func (r *reset) awaitEmptyGroup(ctx context.Context) (hasOffsets bool, err error) {
	g, err := inspect.AwaitEmptyGroup(ctx, r.Admin, r.App, r.wait, r.errOut)
	return err == nil && g.Err == nil && !strings.EqualFold(g.State, "Dead"), err
}

// addGroupWait adds the --wait flag of the commands that need a stopped application.
func addGroupWait(cmd *cobra.Command, wait *time.Duration) {
	cmd.Flags().DurationVar(wait, "wait", inspect.DefaultGroupWait, "how long to wait for the sessions of stopped instances to time out")
}

func (r *reset) findInternalTopics(ctx context.Context) (*inventory.InternalTopics, error) {
	all, err := r.Admin.ListTopics(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list topics: %w", err)
	}
	named := r.Topology.With(describe.InternalRoles...)
	if late := r.App + flow.LateTopicSuffix; all.Has(late) { // even if only an earlier release has used it
		named = append(named, late)
	}
	return inventory.Find(ctx, r.Admin, r.Client.Opts(), r.App, named)
}

// deleteTopics deletes the internal topics. The inventory topic, which lists them, is deleted last so that an
// interrupted reset can be repeated.
func (r *reset) deleteTopics(ctx context.Context, own *inventory.InternalTopics, verb string) error {
	topics := own.Topics
	if own.Inventory != "" {
		topics = append(topics, own.Inventory)
	}
	if r.execute {
		if err := r.deleteAll(ctx, own.Topics); err != nil {
			return err
		}
		if err := r.deleteAll(ctx, topics[len(own.Topics):]); err != nil {
			return err
		}
	}
	for _, name := range topics {
		fmt.Fprintf(r.out, "%s topic %s\n", verb, name)
	}
	return nil
}

func (r *reset) deleteAll(ctx context.Context, topics []string) error {
	if len(topics) == 0 {
		return nil
	}
	deleted, err := r.Admin.DeleteTopics(ctx, topics...)
	if err != nil {
		return fmt.Errorf("cannot delete topics: %w", err)
	}
	var errs []error
	for _, d := range deleted.Sorted() {
		if d.Err != nil {
			errs = append(errs, fmt.Errorf("cannot delete topic %s: %w", d.Topic, client.WithMessage(d.Err, d.ErrMessage)))
		}
	}
	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	return r.awaitDeletion(ctx, topics)
}

// awaitDeletion waits until no broker lists the topics in its metadata. Deletions propagate asynchronously, and an
// application that starts too early would try to use the deleted topics and fail.
func (r *reset) awaitDeletion(ctx context.Context, topics []string) error {
	ctx, cancel := context.WithTimeout(ctx, deletionTimeout)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = kmsg.StringPtr(name)
		req.Topics = append(req.Topics, t)
	}
	exists := func(t kmsg.MetadataResponseTopic) bool { return t.ErrorCode != kerr.UnknownTopicOrPartition.Code }
	for _, b := range r.Client.DiscoveredBrokers() {
		for {
			resp, err := b.Request(ctx, req)
			if ctx.Err() == nil && err != nil {
				break // an unavailable broker catches up on metadata before it serves requests again
			}
			if err == nil && !slices.ContainsFunc(resp.(*kmsg.MetadataResponse).Topics, exists) {
				break
			}
			if sleep.For(ctx, deletionPollInterval) != nil {
				return fmt.Errorf("topics %s were deleted, but a broker still lists them; run reset again before starting the application",
					cli.List(topics))
			}
		}
	}
	return nil
}

// printSimilarTopics lists topics that are named like internal topics but are not in the topology or inventory. They
// may belong to an earlier version of the application.
func (r *reset) printSimilarTopics(own *inventory.InternalTopics) {
	if len(own.Alike) == 0 {
		return
	}
	fmt.Fprintf(r.out, "\nThe following topics are named like internal topics of %s but are not in its topology. They may belong\n"+
		"to another application. If they are left over from an earlier version, delete them with kafka-topics.sh --delete:\n", r.App)
	for _, name := range own.Alike {
		fmt.Fprintf(r.out, "  %s\n", name)
	}
}

// findStateDirs returns the state directories among dirs and their direct children. It returns an error for any that
// belongs to another application or is in use.
func (r *reset) findStateDirs(dirs []string) (found []string, err error) {
	var errs []error
	for _, dir := range dirs {
		candidates, err := filepath.Glob(filepath.Join(dir, "*", "instance.json"))
		if err != nil {
			return nil, err
		}
		candidates = append(candidates, filepath.Join(dir, "instance.json"))
		n := len(found)
		for _, file := range candidates {
			text, err := os.ReadFile(file)
			if errors.Is(err, os.ErrNotExist) {
				continue
			}
			var record struct{ App string }
			if err = errors.Join(err, json.Unmarshal(text, &record)); err != nil {
				errs = append(errs, fmt.Errorf("cannot read the application name from %s: %w", file, err))
				continue
			}
			if record.App != r.App {
				errs = append(errs, fmt.Errorf("state directory %s belongs to application %q, not to %s", filepath.Dir(file), record.App, r.App))
				continue
			}
			errs = append(errs, checkUnlocked(filepath.Dir(file)))
			found = append(found, filepath.Dir(file))
		}
		if len(found) == n && len(errs) == 0 {
			fmt.Fprintf(r.out, "no state directory found in %s\n", dir)
		}
	}
	return found, errors.Join(errs...)
}

// checkUnlocked returns an error if a process holds the lock of a state directory.
func checkUnlocked(dir string) error {
	lock, err := vfs.Default.Lock(filepath.Join(dir, "lock"))
	if err != nil {
		return fmt.Errorf("state directory %s is in use: stop the instance first (%w)", dir, err)
	}
	return lock.Close()
}
