package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/restore"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/watermark"
)

// An opened is a task whose state is restored: all that it takes to start it.
type opened struct {
	held    *held // that it was opened for
	grant   assignor.Grant
	offsets []checkpoint.Offset // by input
	fresh   bool                // the offsets are where to begin, and not what was committed: nothing was, or what it stood for is lost
	ends    []int64             // by input
	leases  map[int]*state.Partition
	err     error
}

func (o *opened) release() {
	for _, p := range o.leases {
		p.Release()
	}
}

// reconcile makes the tasks those that the group has given to the worker. No
// interval may be under way.
func (w *Worker) reconcile(ctx context.Context) error {
	owned := w.balancer.Owned()
	if owned.Seq == w.seq && len(w.tasks) == len(owned.Tasks) {
		return nil
	}
	var topology *assignor.TopologyError
	if errors.As(owned.Err, &topology) {
		return topology
	}
	w.seq = owned.Seq
	w.inherit(ctx)
	want := map[task.ID]assignor.Grant{}
	for _, g := range owned.Tasks {
		want[task.ID(g.Task)] = g
	}
	if owned.Generation < 0 {
		w.given.Store(nil)
	} else {
		w.given.Store(&want)
	}
	for id, h := range w.tasks {
		if g, ok := want[id]; !ok || g.Since != h.grant.Since {
			w.drop(id)
		}
	}
	for id, g := range want {
		if w.tasks[id] == nil {
			w.begin(ctx, g, 0)
		}
	}
	if owned.Generation < 0 { // the group has said nothing new
		return nil
	}
	if w.cfg.Copies != nil {
		w.cfg.Copies.Follow(w.cfg.Client.Instance, owned.Copies, owned.Awaited)
	}
	if w.cfg.Databases != nil {
		w.cfg.Databases.Own(w.cfg.Client.Instance, slices.Collect(maps.Keys(want)))
	}
	return nil
}

// Copies are what the instance copies of others' state.
type Copies interface {
	// Follow says which tasks a worker was told to copy the state of, and which of them move here once it is ready.
	Follow(worker string, copies, awaited []assignor.Task)
	// Yield gives up the copy of a task that one of the instance's workers is to run.
	Yield(t assignor.Task)
}

// begin opens a task in the background, while others run, after a while.
func (w *Worker) begin(ctx context.Context, g assignor.Grant, after time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	life, end := context.WithCancel(w.lasting) // a stop lets the task finish its interval
	h := &held{grant: g, life: life, cancel: func() { cancel(); end() }, since: time.Now()}
	w.tasks[task.ID(g.Task)] = h
	w.opening.Add(1)
	cl, parts := w.client, w.balancer.Partitions(g.Task)
	go func() {
		defer w.opening.Done()
		if sleep.For(ctx, after) != nil {
			return
		}
		o := w.open(ctx, g)
		o.held = h
		// The balancer knows of the task before the client has taken its
		// partitions over, and paused them.
		if err := cl.AwaitAssigned(ctx, parts); o.err == nil {
			o.err = err
		}
		select {
		case w.opened <- o:
			w.wake()
		case <-ctx.Done():
			o.release()
		}
	}()
}

// open leases a task's stores, asks what was committed, and restores.
func (w *Worker) open(ctx context.Context, g assignor.Grant) opened {
	o := opened{grant: g, leases: map[int]*state.Partition{}}
	select {
	case w.cfg.Opening <- struct{}{}:
		defer func() { <-w.cfg.Opening }()
	case <-ctx.Done():
		o.err = ctx.Err()
		return o
	}
	id := task.ID(g.Task)
	if o.err = w.checkDownstream(ctx, id); o.err != nil {
		return o
	}
	if w.cfg.Copies != nil {
		w.cfg.Copies.Yield(g.Task)
	}
	var stores []restore.Store
	for _, n := range w.cfg.Plan.Subs[id.Sub].Stores {
		part, err := w.lease(ctx, n, id.Partition)
		if err != nil {
			o.err = err
			return o
		}
		o.leases[n.ID] = part
		stores = append(stores, restore.StoreOf(w.cfg.Plan, w.cfg.Catalog, n, part))
	}
	if o.err = w.committed(ctx, id, &o, stores); o.err != nil {
		return o
	}
	o.err = w.cfg.Restorer.Restore(ctx, stores)
	return o
}

// lease waits for the partition of a store until the instance's former owner
// has given it up.
func (w *Worker) lease(ctx context.Context, n *graph.Node, partition int32) (*state.Partition, error) {
	t := time.NewTicker(10 * time.Millisecond)
	defer t.Stop()
	for {
		part, err := w.cfg.DB.Lease(*n.Store, partition)
		if !errors.Is(err, state.ErrLeased) {
			return part, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-t.C:
		}
	}
}

// committed finds where each input of a task goes on.
func (w *Worker) committed(ctx context.Context, id task.ID, o *opened, stores []restore.Store) error {
	inputs := task.Inputs(w.cfg.Plan, id, w.cfg.Layout.Partitions)
	parts, names := map[string][]int32{}, []string{}
	for _, in := range inputs {
		parts[in.Topic] = []int32{id.Partition}
		names = append(names, in.Topic)
	}
	got, err := client.Committed(ctx, w.cfg.Asker, w.cfg.Catalog, w.cfg.Client.Group, parts)
	if err != nil {
		return err
	}
	parted, err := w.parted(ctx, got)
	if err != nil {
		return err
	}
	starts, serr := w.cfg.Admin.ListStartOffsets(ctx, names...)
	ends, eerr := w.cfg.Admin.ListCommittedOffsets(ctx, names...)
	for _, in := range inputs {
		at := got[in.Topic][id.Partition]
		start, serr := offsetOf(starts, serr, in.Topic, id.Partition)
		end, eerr := offsetOf(ends, eerr, in.Topic, id.Partition)
		if err := cmp.Or(serr, eerr); err != nil {
			return fmt.Errorf("topic %s, partition %d: cannot read its bounds: %w", in.Topic, id.Partition, err)
		}
		topic := w.cfg.Catalog.ID(in.Topic)
		again := at.Offset >= 0 && at.Meta.Partitions > 0 && at.Meta.Topic != topic
		if from, ok := parted.Lookup(in.Topic, id.Partition); ok && !again && w.lostTail(&at, from, end) {
			o.fresh = true
		}
		switch {
		case again && w.matched(in.Topic): // another topic, which is read whole; event time does not go back
			at.Offset, at.Epoch, at.Meta.Partition, at.Meta.Partitions = start, -1, watermark.None, 0
			o.fresh = true
		case again:
			return fmt.Errorf("group %s: topic %s, partition %d: it was deleted and made again since offset %d was committed: "+
				"offsets and state stand for records that are gone; reset the application", w.cfg.Client.Group, in.Topic, id.Partition, at.Offset)
		case at.Offset < 0:
			if at.Offset, err = w.beginning(ctx, id, in, start, stores); err != nil {
				return err
			}
			o.fresh = true
		case at.Offset > end && at.Offset > w.highWatermark(ctx, in):
			return fmt.Errorf("group %s: topic %s, partition %d: offset %d was committed, and the log ends before it: "+
				"the topic was deleted and made again, or lost records; reset the application", w.cfg.Client.Group, in.Topic, id.Partition, at.Offset)
		case at.Offset < start:
			return fmt.Errorf("group %s: topic %s, partition %d: offset %d was committed, and the log begins at %d: "+
				"records were deleted before they were processed; reset the application, or its offsets, knowing what is lost",
				w.cfg.Client.Group, in.Topic, id.Partition, at.Offset, start)
		}
		at.Meta.Topic, at.Meta.Partitions = topic, cmp.Or(at.Meta.Partitions, w.cfg.Layout.Partitions(in.Topic))
		o.offsets = append(o.offsets, at)
		o.ends = append(o.ends, end)
	}
	return nil
}

// highWatermark is where a partition ends, open transactions included; MaxInt64
// if that cannot be told now.
func (w *Worker) highWatermark(ctx context.Context, in *task.Input) int64 {
	ends, err := w.cfg.Admin.ListEndOffsets(ctx, in.Topic)
	end, err := offsetOf(ends, err, in.Topic, in.Partition)
	if err != nil {
		return math.MaxInt64
	}
	return end
}

// start begins to run a task that was opened.
func (w *Worker) start(ctx context.Context, o opened) error {
	id := task.ID(o.grant.Task)
	h := w.tasks[id]
	if h == nil || h != o.held || h.task != nil {
		o.release() // it was taken away meanwhile, and may have been given again
		return nil
	}
	if o.err == nil && o.fresh {
		f := client.Fence{Client: w.client, Grants: []assignor.Grant{o.grant}}
		o.err = f.CommitNow(ctx, o.offsets)
	}
	if o.err != nil {
		o.release()
		return w.failedToOpen(ctx, id, h, o.err)
	}
	for _, n := range w.cfg.Plan.Subs[id.Sub].Stores {
		w.client.ForgetPosition(w.cfg.Plan.ChangelogTopic(n), id.Partition)
	}
	t, err := task.New(task.Config{
		Pause: &w.pace.pause,
		ID:    id, Plan: w.cfg.Plan, Out: w.client.Outputs(), Now: func() int64 { return time.Now().UnixMilli() },
		Sleep: func(ms int64) error { return sleep.For(ctx, time.Duration(ms)*time.Millisecond) }, Upstream: w.upstream,
		Lease:      func(n *graph.Node) (*state.Partition, error) { return o.leases[n.ID], nil },
		Partitions: w.cfg.Layout.Partitions, Committed: o.offsets, Ends: o.ends, Life: h.life, Log: w.cfg.Log,
		Async: func() flow.Executor { return newExecutor(h.life) }, Trace: w.cfg.Trace, Globals: w.cfg.Globals,
	})
	if err != nil {
		t.Close() // what it has opened by then, it would open again with each try
		o.release()
		if flow.Passes(err) {
			return w.failedToOpen(ctx, id, h, err)
		}
		return err
	}
	at := map[string]map[int32]kgo.EpochOffset{}
	for i, in := range t.InputList() {
		at[in.Topic] = map[int32]kgo.EpochOffset{in.Partition: {Epoch: o.offsets[i].Epoch, Offset: o.offsets[i].Offset}}
		w.readers[input{in.Topic, in.Partition}] = t
		t.Add(in.Topic, nil, o.ends[i])
	}
	if w.cfg.Bounded != nil {
		t.Bound(w.cfg.Bounded)
	}
	t.Begin(w.interval + 1)
	h.task = t
	w.running = append(w.running, t)
	w.client.Resume(at)
	w.cfg.Log.Info("task runs", "task", id, "worker", w.cfg.Client.Instance, "watermark", timeText(t.Watermark()))
	return nil
}

// failedToOpen tells errors that pass from those that do not.
func (w *Worker) failedToOpen(ctx context.Context, id task.ID, h *held, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	if !passes(err) {
		return fmt.Errorf("task %v cannot start: %w", id, err)
	}
	since := h.failing
	if since.IsZero() {
		since = time.Now()
	}
	told := h.told
	if time.Since(told) > complainEvery {
		told = time.Now()
		w.cfg.Log.Log(ctx, failureLevel(time.Since(since)), "a task could not start; trying again", "task", id, "error", hinted(err))
	}
	h.cancel()
	grant, wait := h.grant, 100*time.Millisecond
	if flow.Passes(err) {
		wait, _ = w.trouble(id, err)
	}
	delete(w.tasks, id)
	if w.balancer.Owned().Holds(grant) {
		w.begin(ctx, grant, wait)
		w.tasks[id].failing, w.tasks[id].why, w.tasks[id].told = since, err, told
	}
	return nil
}

// complainEvery is how often it is said that a task cannot start.
const complainEvery = 5 * time.Second

// hinted adds what to do about errors that do not always pass.
func hinted(err error) error {
	if !errors.Is(err, kerr.UnstableOffsetCommit) {
		return err
	}
	return fmt.Errorf("%w If this outlasts the transaction timeout, the brokers have lost sight of a transaction: "+
		"streamrun txn list --topic __consumer_offsets shows it, and how to end it", err)
}

// failureLevel is how loud to be about what has failed for a while, and will
// probably pass: the former owner's last transaction, say, is often still under
// way.
func failureLevel(d time.Duration) slog.Level {
	if d < 5*time.Second {
		return slog.LevelDebug
	}
	return slog.LevelWarn
}

// timeText is a watermark for people.
func timeText(ms int64) string {
	switch ms {
	case watermark.None:
		return "none"
	case watermark.Infinite:
		return "end"
	}
	return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano)
}

// drop gives a task up. What it did since the last commit is lost.
func (w *Worker) drop(id task.ID) {
	h := w.tasks[id]
	delete(w.tasks, id)
	h.cancel()
	if h.task == nil {
		return
	}
	attrs := []any{"task", id, "worker", w.cfg.Client.Instance}
	if !w.idle.IsZero() {
		attrs = append(attrs, "idle_since", w.idle)
	}
	w.cfg.Log.Info("task stops", attrs...)
	parts := map[string][]int32{}
	for _, in := range h.task.InputList() {
		parts[in.Topic] = append(parts[in.Topic], in.Partition)
		delete(w.readers, input{in.Topic, in.Partition})
	}
	w.client.Pause(parts)
	w.cfg.Metrics.Stopped(h.task)
	h.task.Close()
	for i, t := range w.running {
		if t == h.task {
			w.running = append(w.running[:i], w.running[i+1:]...)
			break
		}
	}
}

func (w *Worker) dropAll() {
	for id := range w.tasks {
		w.drop(id)
	}
}

// closeAll gives all tasks up for good, and waits until nothing opens any more:
// the state may then be closed.
func (w *Worker) closeAll() {
	w.given.Store(nil)
	w.state.Store(&State{Waits: "the group"})
	w.dropAll()
	w.opening.Wait()
	for {
		select {
		case o := <-w.opened:
			o.release()
		default:
			return
		}
	}
}
