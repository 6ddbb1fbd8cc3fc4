package main

import (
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
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/sys/sleep"
)

func resetCommand() *cobra.Command {
	var a *cli.Connection
	var execute bool
	var dirs []string
	cmd := &cobra.Command{
		Use:   "reset JOB",
		Short: "Forget all that an app has done, so that it begins anew",
		Long: `reset deletes an app's committed offsets, its changelogs and repartition topics, and the state directories
that are given. It only says what it would do, unless --execute is given. What belongs to the app is what its
topology names, and what it has noted in Kafka of its former versions: no topic is chosen by how its name
begins. Topics that the app reads or writes for others, dead letters among them, are left alone; what it has
written there stays, and comes a second time when it runs again. So does what databases hold (Stream.Into):
empty their tables.

All instances must be stopped.

` + cli.JobHelp,
		Example: `  streamrun reset clickstream.job --brokers localhost:9092 --dir ./state
  streamrun reset clickstream.job --brokers localhost:9092 --dir ./state --execute`,
		Args: cli.OneJob,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := a.OpenJob(cmd.Context(), args[0], args[1:]...); err != nil {
				return err
			}
			defer a.Close()
			r := reset{Connection: a, out: cmd.OutOrStdout(), says: cmd.ErrOrStderr(), execute: execute}
			return cli.Failed(r.run(cmd.Context(), dirs))
		},
	}
	a = cli.AddConnection(cmd)
	cmd.Flags().BoolVar(&execute, "execute", false, "do it, instead of saying what would be done")
	cmd.Flags().StringSliceVar(&dirs, "dir", nil, "state `directories` of the app's instances on this machine, or what holds them")
	return cmd
}

// A reset is one run of the command.
type reset struct {
	*cli.Connection
	out     io.Writer
	says    io.Writer // what is no result
	execute bool
}

func (r *reset) run(ctx context.Context, dirs []string) error {
	states, err := r.states(dirs)
	if err != nil {
		return err
	}
	hasOffsets, err := r.idle(ctx)
	if err != nil {
		return err
	}
	own, err := r.internal(ctx)
	if err != nil {
		return err
	}
	defer r.hint(own)
	if !hasOffsets && len(own.Topics)+len(states) == 0 && own.Inventory == "" {
		fmt.Fprintf(r.out, "app %s has nothing to forget\n", r.App)
		return nil
	}
	verb := "would delete"
	if r.execute {
		verb = "deleted"
	}
	// Offsets go first: without them an app refuses to run on what an interrupted
	// reset has left, while with them it would go on without its state.
	if hasOffsets {
		if r.execute {
			deleted, err := r.Admin.DeleteGroup(ctx, r.App)
			if err = errors.Join(err, deleted.Err); err != nil {
				return fmt.Errorf("cannot delete the offsets of group %s: %w", r.App, err)
			}
		}
		fmt.Fprintf(r.out, "%s the committed offsets of group %s\n", verb, r.App)
	}
	for _, dir := range states {
		if r.execute {
			if err := os.RemoveAll(dir); err != nil {
				return fmt.Errorf("state directory: %w", err)
			}
		}
		fmt.Fprintf(r.out, "%s state directory %s\n", verb, dir)
	}
	if err := r.deleteTopics(ctx, own, verb); err != nil {
		return err
	}
	if !r.execute {
		fmt.Fprintln(r.out, "\nNothing was done. Give --execute to do it; it cannot be undone.")
	}
	return nil
}

// A group keeps instances that were stopped while others ran for as long as their sessions last: 10 s, unless set otherwise.
const (
	idlePatience = 12 * time.Second
	idleAgain    = 500 * time.Millisecond
)

// How long brokers may tell of topics that were deleted.
const (
	gonePatience = 30 * time.Second
	goneAgain    = 50 * time.Millisecond
)

// idle reports whether the app has offsets, and fails if it runs.
func (r *reset) idle(ctx context.Context) (hasOffsets bool, err error) {
	g, err := inspect.Group(ctx, r.Admin, r.App)
	for began := time.Now(); err == nil && len(g.Members) > 0 && time.Since(began) < idlePatience; {
		if time.Since(began) < idleAgain {
			fmt.Fprintf(r.says, "the group of app %s has %d workers: waiting whether they have only just been stopped ...\n", r.App, len(g.Members))
		}
		if sleep.For(ctx, idleAgain) != nil {
			return false, ctx.Err()
		}
		g, err = inspect.Group(ctx, r.Admin, r.App)
	}
	switch {
	case err != nil:
		return false, err
	case errors.Is(g.Err, kerr.GroupIDNotFound):
		return false, nil
	case g.Err != nil:
		return false, fmt.Errorf("cannot describe group %s: %w", r.App, g.Err)
	case len(g.Members) > 0:
		return false, fmt.Errorf("app %s runs: %d workers are in its group; stop all instances first (the group keeps one that is "+
			"gone until its session times out, after 10 s unless set otherwise)", r.App, len(g.Members))
	}
	return !strings.EqualFold(g.State, "Dead"), nil
}

// internal finds the app's own topics.
func (r *reset) internal(ctx context.Context) (*inventory.Own, error) {
	return inventory.Find(ctx, r.Admin, r.Client.Opts(), r.App, r.Topology.With(describe.Own...))
}

// deleteTopics deletes the app's topics, and last the one that says which they are:
// a reset that was interrupted can be done again.
func (r *reset) deleteTopics(ctx context.Context, own *inventory.Own, verb string) error {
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
			errs = append(errs, fmt.Errorf("cannot delete topic %s: %w", d.Topic, d.Err))
		}
	}
	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	return r.awaitGone(ctx, topics)
}

// awaitGone returns when no broker tells of the topics any more: each learns of a deletion in its own time, and an app that is
// started before would take them for its own, and fail.
func (r *reset) awaitGone(ctx context.Context, topics []string) error {
	ctx, cancel := context.WithTimeout(ctx, gonePatience)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = kmsg.StringPtr(name)
		req.Topics = append(req.Topics, t)
	}
	there := func(t kmsg.MetadataResponseTopic) bool { return t.ErrorCode != kerr.UnknownTopicOrPartition.Code }
	for _, b := range r.Client.DiscoveredBrokers() {
		for {
			resp, err := b.Request(ctx, req)
			if ctx.Err() == nil && err != nil {
				break // a broker that is away learns of the deletion before it answers again
			}
			if err == nil && !slices.ContainsFunc(resp.(*kmsg.MetadataResponse).Topics, there) {
				break
			}
			if sleep.For(ctx, goneAgain) != nil {
				return fmt.Errorf("topics %s were deleted, but a broker still tells of them: reset again before the app starts", cli.List(topics))
			}
		}
	}
	return nil
}

// hint names topics that may be of a former version of an app which has noted
// nothing of those.
func (r *reset) hint(own *inventory.Own) {
	if len(own.Alike) == 0 {
		return
	}
	fmt.Fprintf(r.out, "\nThese are named like topics of %s, and are not in its topology. If they are of a former version, "+
		"delete them with\n"+
		"kafka-topics.sh --delete; they may be of another app:\n", r.App)
	for _, name := range own.Alike {
		fmt.Fprintf(r.out, "  %s\n", name)
	}
}

// states finds the state directories in the given ones, and sees that each is
// this app's and not in use.
func (r *reset) states(dirs []string) (found []string, err error) {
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
				errs = append(errs, fmt.Errorf("%s: %w", file, err))
				continue
			}
			if record.App != r.App {
				errs = append(errs, fmt.Errorf("%s belongs to app %q, not to %s", filepath.Dir(file), record.App, r.App))
				continue
			}
			errs = append(errs, free(filepath.Dir(file)))
			found = append(found, filepath.Dir(file))
		}
		if len(found) == n && len(errs) == 0 {
			fmt.Fprintf(r.out, "%s holds no state\n", dir)
		}
	}
	return found, errors.Join(errs...)
}

// free fails if a process uses a state directory.
func free(dir string) error {
	lock, err := vfs.Default.Lock(filepath.Join(dir, "lock"))
	if err != nil {
		return fmt.Errorf("%s is in use: stop the instance first (%w)", dir, err)
	}
	return lock.Close()
}
