package streamtest

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/store"
)

// stateMemory is small because tests hold little state and open many databases.
const stateMemory = 1 << 20

// openState opens the database on d.fs.
func (d *Driver) openState() (err error) {
	d.db, err = store.Open(store.Options{
		Dir: "state", FS: d.fs, MemoryLimit: stateMemory, Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
	})
	return err
}

// start creates the workers and assigns the tasks round-robin.
func (d *Driver) start(workers int) error {
	d.workers = nil
	if err := d.openGlobals(); err != nil {
		return err
	}
	for range workers {
		d.workers = append(d.workers, newWorker(d))
	}
	next := 0
	for _, sub := range d.plan.Subs {
		for p := range d.layout.tasks(sub) {
			if err := d.workers[next%workers].openTask(task.ID{Sub: sub.ID, Partition: p}); err != nil {
				return err
			}
			next++
		}
	}
	return nil
}

// offsets returns the starting offsets of a task's inputs: the committed ones, if any.
func (d *Driver) offsets(inputs []*task.Input) ([]checkpoint.Offset, error) {
	var list []checkpoint.Offset
	for _, in := range inputs {
		o := checkpoint.Offset{Topic: in.Topic, Partition: in.Partition, Meta: checkpoint.NoMeta}
		c, ok := d.broker.committed[topicPartition{in.Topic, in.Partition}]
		if ok {
			m, err := checkpoint.DecodeMeta(c.metadata)
			if err != nil {
				return nil, err
			}
			o.Offset, o.Meta = c.offset, m
		} else if n := d.layout.source(in.Topic); n != nil && !n.Reader.From.IsZero() {
			o.Offset = d.broker.log(in.Topic, in.Partition).offsetForTime(n.Reader.From)
		}
		list = append(list, o)
	}
	return list, nil
}

// lease opens a store partition and restores it from its changelog.
func (d *Driver) lease(n *graph.Node, partition int32) (*store.Partition, error) {
	part, err := d.db.Lease(*n.Store, partition)
	if err != nil {
		return nil, err
	}
	if err := d.restore(part, n, d.broker.log(d.plan.ChangelogTopic(n), partition)); err != nil {
		part.Release()
		return nil, fmt.Errorf("cannot restore a state store from its changelog: %w", err)
	}
	return part, nil
}

func (d *Driver) restore(part *store.Partition, n *graph.Node, log *partitionLog) error {
	pos, _, err := part.Position()
	if err != nil {
		return err
	}
	if pos.Offset < log.start {
		if err := part.Clear(); err != nil {
			return err
		}
		pos.Offset = log.start
	}
	var changes []store.Change
	for _, r := range log.read(pos.Offset) {
		if pos.Offset = r.Offset + 1; !r.Attrs.IsControl() {
			changes = append(changes, store.Change{Key: string(r.Key), Value: r.Value})
		}
	}
	pos.Wall = d.now
	return part.Restore(changes, pos, n.Store.Kind == "session")
}

// Crash simulates a power failure: it discards all memory and any unsynced writes to the state directory. It then
// restores the last committed state and reprocesses uncommitted input.
func (d *Driver) Crash() {
	d.t.Helper()
	d.bounded = false
	d.crash(d.opts.wipe)
}

// CrashAndWipe simulates a crash that also loses the local disk. The app restarts with an empty state directory,
// restores all state from its changelog topics and reprocesses uncommitted input.
func (d *Driver) CrashAndWipe() {
	d.t.Helper()
	d.bounded = false
	d.crash(true)
}

func (d *Driver) crash(wipe bool) {
	d.t.Helper()
	d.stop(nil)
	old := d.db
	d.globals = nil
	// CrashClone draws a number per unsynced block, and Pebble's background work determines how many there are. With d.rng, all
	// later choices would depend on timing.
	disk := rand.New(rand.NewPCG(d.rng.Uint64(), 0))
	if wipe {
		d.fs = vfs.NewCrashableMem()
	} else {
		d.fs = d.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * disk.IntN(3), RNG: disk})
	}
	if err := errors.Join(old.Close(), d.openState()); err != nil {
		d.t.Fatalf("streamtest: %v", err)
	}
	if err := d.start(len(d.workers)); err != nil {
		d.fail(err)
		return
	}
	d.stopped = nil
	d.applyTimeOverrides()
	d.runUntilIdle(d.pending == 0)
}

// Rescale simulates scaling the app to n instances: it commits pending work and redistributes the tasks over n workers.
func (d *Driver) Rescale(n int) {
	d.t.Helper()
	d.commit()
	if d.stopped != nil {
		return
	}
	d.stop(nil)
	if err := d.start(n); err != nil {
		d.fail(err)
		return
	}
	d.applyTimeOverrides()
	d.runUntilIdle(true)
}
