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

// openResult is the outcome of opening a task in the background: its restored stores and start offsets, or an error.
type openResult struct {
	assigned    *assignedTask // the assignment that requested the open
	grant       assignor.Grant
	offsets     []checkpoint.Offset // by input
	needsCommit bool                // the offsets are initial or rewound, and must be committed before processing
	ends        []int64             // last stable offsets, by input
	leases      map[int]*state.Partition
	err         error
}

func (o *openResult) release() {
	for _, p := range o.leases {
		p.Release()
	}
}

// reconcile opens and closes tasks to match the group assignment. There must be no uncommitted work.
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
	w.abortOrphans(ctx)
	want := map[task.ID]assignor.Grant{}
	for _, g := range owned.Tasks {
		want[task.ID(g.Task)] = g
	}
	if owned.Generation < 0 {
		w.given.Store(nil)
	} else {
		w.given.Store(&want)
	}
	for id, entry := range w.tasks {
		if g, ok := want[id]; !ok || g.Since != entry.grant.Since {
			w.drop(id)
		}
	}
	for id, g := range want {
		if w.tasks[id] == nil {
			w.openAsync(ctx, g, 0)
		}
	}
	if owned.Generation < 0 { // no current assignment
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

// Standbys is the worker's interface to the instance's standby replicas.
type Copies interface {
	// Follow sets the tasks that a worker must replicate. The awaited tasks move to this instance once their replicas
	// catch up.
	Follow(worker string, copies, awaited []assignor.Task)
	// Yield releases the standby replica of a task that is about to become active on this instance.
	Yield(t assignor.Task)
}

// openAsync opens a task in a background goroutine after delay, and sends the result to m.opened.
func (w *Worker) openAsync(ctx context.Context, g assignor.Grant, delay time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	taskCtx, end := context.WithCancel(w.lasting) // outlives ctx, so that the task can commit during shutdown
	entry := &assignedTask{grant: g, ctx: taskCtx, cancel: func() { cancel(); end() }, since: time.Now()}
	w.tasks[task.ID(g.Task)] = entry
	w.opening.Add(1)
	cl, parts := w.client, w.balancer.Partitions(g.Task)
	go func() {
		defer w.opening.Done()
		if sleep.For(ctx, delay) != nil {
			return
		}
		o := w.open(ctx, g)
		o.assigned = entry
		// The balancer sees the assignment before the client has added and paused the partitions.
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

// open leases a task's stores, resolves its start offsets and restores its state. It runs outside the worker goroutine.
func (w *Worker) open(ctx context.Context, g assignor.Grant) openResult {
	o := openResult{grant: g, leases: map[int]*state.Partition{}}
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
	if o.err = w.resolve(ctx, id, &o, stores); o.err != nil {
		return o
	}
	o.err = w.cfg.Restorer.Restore(ctx, stores)
	return o
}

// lease acquires a store partition, waiting until its previous owner in this instance has released it.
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

// resolve determines and validates the start offset of each input of a task, and stores the offsets in o.
func (w *Worker) resolve(ctx context.Context, id task.ID, o *openResult, stores []restore.Store) error {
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
	truncated, err := w.findTruncated(ctx, got)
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
			return fmt.Errorf("topic %s, partition %d: cannot list the start and end offsets: %w", in.Topic, id.Partition, err)
		}
		topic := w.cfg.Catalog.ID(in.Topic)
		recreated := at.Offset >= 0 && at.Meta.Partitions > 0 && at.Meta.Topic != topic
		if from, ok := truncated.Lookup(in.Topic, id.Partition); ok && !recreated && w.rewindToDivergence(&at, from, end) {
			o.needsCommit = true
		}
		switch {
		case recreated && w.isPatternSource(in.Topic): // read the new topic from its start, but keep the task's watermark
			at.Offset, at.Epoch, at.Meta.Partition, at.Meta.Partitions = start, -1, watermark.None, 0
			o.needsCommit = true
		case recreated:
			return fmt.Errorf("group %s: topic %s, partition %d: the topic was deleted and recreated after offset %d was "+
				"committed, so offsets and state refer to records that no longer exist; reset the application", w.cfg.Client.Group, in.Topic, id.Partition, at.Offset)
		case at.Offset < 0:
			if at.Offset, err = w.initialOffset(ctx, id, in, start, stores); err != nil {
				return err
			}
			o.needsCommit = true
		case at.Offset > end && at.Offset > w.highWatermark(ctx, in):
			return fmt.Errorf("group %s: topic %s, partition %d: committed offset %d is beyond the end of the log: the topic "+
				"was recreated or lost records; reset the application", w.cfg.Client.Group, in.Topic, id.Partition, at.Offset)
		case at.Offset < start:
			return fmt.Errorf("group %s: topic %s, partition %d: committed offset %d is below the log start offset %d: records "+
				"were deleted before they were processed; reset the application, or reset its offsets to accept the "+
				"loss",
				w.cfg.Client.Group, in.Topic, id.Partition, at.Offset, start)
		}
		at.Meta.Topic, at.Meta.Partitions = topic, cmp.Or(at.Meta.Partitions, w.cfg.Layout.Partitions(in.Topic))
		o.offsets = append(o.offsets, at)
		o.ends = append(o.ends, end)
	}
	return nil
}

// highWatermark returns a partition's high watermark, or math.MaxInt64 if the request fails.
func (w *Worker) highWatermark(ctx context.Context, in *task.Input) int64 {
	ends, err := w.cfg.Admin.ListEndOffsets(ctx, in.Topic)
	end, err := offsetOf(ends, err, in.Topic, in.Partition)
	if err != nil {
		return math.MaxInt64
	}
	return end
}

// start creates an opened task and adds it to the running tasks. interval is the number of the current commit interval.
func (w *Worker) start(ctx context.Context, o openResult) error {
	id := task.ID(o.grant.Task)
	entry := w.tasks[id]
	if entry == nil || entry != o.assigned || entry.task != nil {
		o.release() // the task was revoked meanwhile, and possibly assigned again
		return nil
	}
	if o.err == nil && o.needsCommit {
		f := client.Fence{Client: w.client, Grants: []assignor.Grant{o.grant}}
		o.err = f.CommitNow(ctx, o.offsets)
	}
	if o.err != nil {
		o.release()
		return w.handleOpenFailure(ctx, id, entry, o.err)
	}
	for _, n := range w.cfg.Plan.Subs[id.Sub].Stores {
		w.client.ForgetPosition(w.cfg.Plan.ChangelogTopic(n), id.Partition)
	}
	t, err := task.New(task.Config{
		Pause: &w.pace.pause,
		ID:    id, Plan: w.cfg.Plan, Out: w.client.Outputs(), Now: func() int64 { return time.Now().UnixMilli() },
		Sleep: func(ms int64) error { return sleep.For(ctx, time.Duration(ms)*time.Millisecond) }, Upstream: w.upstreamTasks,
		Lease:      func(n *graph.Node) (*state.Partition, error) { return o.leases[n.ID], nil },
		Partitions: w.cfg.Layout.Partitions, Committed: o.offsets, Ends: o.ends, Life: entry.ctx, Log: w.cfg.Log,
		Async: func() flow.Executor { return newExecutor(entry.ctx) }, Trace: w.cfg.Trace, Globals: w.cfg.Globals,
	})
	if err != nil {
		t.Close() // otherwise each retry would leak the operators opened so far
		o.release()
		if flow.Passes(err) {
			return w.handleOpenFailure(ctx, id, entry, err)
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
	entry.task = t
	w.running = append(w.running, t)
	w.client.Resume(at)
	w.cfg.Log.Info("task runs", "task", id, "worker", w.cfg.Client.Instance, "watermark", formatWatermark(t.Watermark()))
	return nil
}

// handleOpenFailure schedules another attempt to open a task, or returns an error if the failure is permanent.
func (w *Worker) handleOpenFailure(ctx context.Context, id task.ID, entry *assignedTask, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	if !isRetryable(err) {
		return fmt.Errorf("task %v cannot start: %w", id, err)
	}
	since := entry.failingSince
	if since.IsZero() {
		since = time.Now()
	}
	loggedAt := entry.loggedAt
	if time.Since(loggedAt) > openFailureLogInterval {
		loggedAt = time.Now()
		w.cfg.Log.Log(ctx, failureLevel(time.Since(since)), "task failed to start; retrying", "task", id, "error", withHint(err))
	}
	entry.cancel()
	grant, wait := entry.grant, 100*time.Millisecond
	if flow.Passes(err) {
		wait, _ = w.recordFailure(id, err)
	}
	delete(w.tasks, id)
	if w.balancer.Owned().Holds(grant) {
		w.openAsync(ctx, grant, wait)
		w.tasks[id].failingSince, w.tasks[id].lastErr, w.tasks[id].loggedAt = since, err, loggedAt
	}
	return nil
}

// openFailureLogInterval is the minimum time between log messages about a task that fails to start.
const openFailureLogInterval = 5 * time.Second

// withHint adds a remedy to UNSTABLE_OFFSET_COMMIT, which persists if a transaction hangs.
func withHint(err error) error {
	if !errors.Is(err, kerr.UnstableOffsetCommit) {
		return err
	}
	return fmt.Errorf("%w If this lasts longer than the transaction timeout, a transaction is hanging: streamrun txn list "+
		"--topic __consumer_offsets shows it and how to resolve it", err)
}

// failureLevel returns the log level for a task that has been failing to start for d. Brief failures are normal, for
// example while the previous owner's last transaction completes.
func failureLevel(d time.Duration) slog.Level {
	if d < 5*time.Second {
		return slog.LevelDebug
	}
	return slog.LevelWarn
}

// formatWatermark formats a watermark for log messages.
func formatWatermark(ms int64) string {
	switch ms {
	case watermark.None:
		return "none"
	case watermark.Infinite:
		return "end"
	}
	return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano)
}

// drop closes a task and discards its uncommitted work.
func (w *Worker) drop(id task.ID) {
	entry := w.tasks[id]
	delete(w.tasks, id)
	entry.cancel()
	if entry.task == nil {
		return
	}
	attrs := []any{"task", id, "worker", w.cfg.Client.Instance}
	if !w.idle.IsZero() {
		attrs = append(attrs, "idle_since", w.idle)
	}
	w.cfg.Log.Info("task stops", attrs...)
	parts := map[string][]int32{}
	for _, in := range entry.task.InputList() {
		parts[in.Topic] = append(parts[in.Topic], in.Partition)
		delete(w.readers, input{in.Topic, in.Partition})
	}
	w.client.Pause(parts)
	w.cfg.Metrics.Stopped(entry.task)
	entry.task.Close()
	for i, t := range w.running {
		if t == entry.task {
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

// closeAll closes all tasks and waits for the background goroutines. Afterwards the database can be closed.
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
