package streamtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/sink/database"
)

// A databaseWriter applies one claimed changelog partition to a database.
type databaseWriter struct {
	*database.Writer
	next int64 // next offset to apply
}

// maxDatabaseFailures is the number of consecutive database errors after which the test fails.
const maxDatabaseFailures = 1000

// syncDatabases applies committed output to the database sinks. If the app is about to crash, it skips random
// partitions. They catch up at the restart, before the test can read the database.
func (d *Driver) syncDatabases(crashing bool) error {
	for _, sub := range d.plan.Subs {
		for _, n := range sub.Databases {
			for p := range d.layout.tasks(sub) {
				if crashing && d.rng.IntN(2) == 0 {
					continue
				}
				if err := d.syncPartition(n, p); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// syncPartition applies one changelog partition to its database, retrying transient errors as the engine does.
func (d *Driver) syncPartition(n *graph.Node, partition int32) error {
	for failures := 0; ; failures++ {
		err := d.trySyncPartition(n, partition)
		var record *flow.RecordError
		var permanent *flow.PermanentError
		switch {
		case err == nil:
			return nil
		case errors.As(err, &record), errors.As(err, &permanent):
			return err
		case failures == maxDatabaseFailures:
			return fmt.Errorf("writing to database sink %s has failed %d times: %w", n.Name, failures, err)
		}
		delete(d.writers[n.ID], partition) // a new claim returns the database's position
		if err := d.backOff(100); err != nil {
			return err
		}
	}
}

func (d *Driver) trySyncPartition(n *graph.Node, partition int32) error {
	w, err := d.claim(n, partition)
	if err != nil {
		return err
	}
	var records []*kgo.Record
	next := w.next
	for _, r := range d.broker.log(d.plan.ChangelogTopic(n), partition).read(w.next) {
		if next = r.Offset + 1; !r.Attrs.IsControl() {
			records = append(records, r)
		}
	}
	for batch := range slices.Chunk(records, cmp.Or(n.BatchSize, math.MaxInt)) {
		if err := w.Write(context.Background(), batch); err != nil {
			return err
		}
		d.count(w.Task.Drops)
		clear(w.Task.Drops)
	}
	w.next = next
	return nil
}

// claim returns the writer of a changelog partition, claiming the partition if necessary.
func (d *Driver) claim(n *graph.Node, partition int32) (*databaseWriter, error) {
	if w := d.writers[n.ID][partition]; w != nil {
		return w, nil
	}
	ctx := context.WithValue(context.Background(), driverKey{}, d)
	claim, err := n.Database.Claim(ctx, d.plan.ChangelogTopic(n), "streamtest", partition)
	if err != nil {
		return nil, err
	}
	held := func(int64) {}
	if claim.Position == database.PositionInKafka {
		if d.delivered == nil {
			d.delivered = map[topicPartition]int64{}
		}
		log := topicPartition{d.plan.ChangelogTopic(n), partition}
		claim.Position, held = d.delivered[log]-1, func(position int64) { d.delivered[log] = position + 1 }
	}
	out := newProducer(d.broker)
	t := flow.NewEnv(d.plan.SubOf(n).ID, partition, out, d.plan.Names, nil)
	t.App, t.Now, t.ExactBackoff = d.plan.App, func() int64 { return d.now }, true
	w := &databaseWriter{next: claim.Position + 1, Writer: &database.Writer{
		Node: n, Claim: claim, Task: t, Held: held,
		Sleep: func(_ context.Context, wait time.Duration) error { return d.backOff(wait.Milliseconds()) },
		Deliver: func(ctx context.Context) error {
			log := &commitLog{producer: out}
			return errors.Join(log.Flush(ctx), log.End(ctx))
		},
	}}
	if d.writers == nil {
		d.writers = map[int]map[int32]*databaseWriter{}
	}
	if d.writers[n.ID] == nil {
		d.writers[n.ID] = map[int32]*databaseWriter{}
	}
	d.writers[n.ID][partition] = w
	return w, nil
}

// flushDatabases commits and applies all output before a test reads a database.
func (d *Driver) flushDatabases() {
	d.t.Helper()
	if d.stopped == nil {
		d.commit()
	}
}

// driverKey is the context key under which Database.Claim receives the Driver.
type driverKey struct{}
