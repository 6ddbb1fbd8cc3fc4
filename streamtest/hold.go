package streamtest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/sink/database"
)

// A held is a partition of a log that a database holds, from the claim on.
type held struct {
	*database.Writer
	next int64 // offset up to which it has been written
}

// mostFailures is how often in a row a database may fail before its test does.
const mostFailures = 1000

// hold brings databases up to what is committed. If the app is about to crash, it may come to that only afterwards: some logs are
// left out, of others the answer is lost.
func (d *Driver) hold(crashes bool) error {
	for _, sub := range d.plan.Subs {
		for _, n := range sub.Databases {
			for p := range d.layout.tasks(sub) {
				if crashes && d.rng.IntN(2) == 0 {
					continue
				}
				if err := d.holdLog(n, p); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// holdLog writes what a partition of a log says to its database, again while that fails, as the engine does.
func (d *Driver) holdLog(n *graph.Node, partition int32) error {
	for failures := 0; ; failures++ {
		err := d.tryLog(n, partition)
		var record *flow.RecordError
		var permanent *flow.PermanentError
		switch {
		case err == nil:
			return nil
		case errors.As(err, &record), errors.As(err, &permanent):
			return err
		case failures == mostFailures:
			return fmt.Errorf("the database of %s has failed %d times: %w", n.Name, failures, err)
		}
		delete(d.writers[n.ID], partition) // the next claim tells what it has
		if err := d.pause(100); err != nil {
			return err
		}
	}
}

func (d *Driver) tryLog(n *graph.Node, partition int32) error {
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
	if len(records) > 0 {
		err = w.Write(context.Background(), records)
	}
	if err == nil {
		w.next = next
		d.count(w.Task.Drops)
		clear(w.Task.Drops)
	}
	return err
}

// claim returns what writes to a database, and claims the log for it if that has not been done.
func (d *Driver) claim(n *graph.Node, partition int32) (*held, error) {
	if w := d.writers[n.ID][partition]; w != nil {
		return w, nil
	}
	ctx := context.WithValue(context.Background(), driverKey{}, d)
	claim, err := n.Database.Claim(ctx, d.plan.ChangelogTopic(n), "streamtest", partition)
	if err != nil {
		return nil, err
	}
	out := newProducer(d.broker)
	t := flow.NewTask(d.plan.SubOf(n).ID, partition, out, d.plan.Names, nil)
	t.App, t.Now = d.plan.App, func() int64 { return d.now }
	w := &held{next: claim.Position + 1, Writer: &database.Writer{
		Node: n, Claim: claim, Task: t, Held: func(int64) {},
		Sleep: func(_ context.Context, wait time.Duration) error { return d.pause(wait.Milliseconds()) },
		Deliver: func(ctx context.Context) error {
			log := &commitLog{producer: out}
			return errors.Join(log.Flush(ctx), log.End(ctx))
		},
	}}
	if d.writers == nil {
		d.writers = map[int]map[int32]*held{}
	}
	if d.writers[n.ID] == nil {
		d.writers[n.ID] = map[int32]*held{}
	}
	d.writers[n.ID][partition] = w
	return w, nil
}

// looked commits, before a test looks at what a database holds.
func (d *Driver) looked() {
	d.t.Helper()
	if d.stopped == nil {
		d.commit()
	}
	if d.stopped == nil {
		if err := d.hold(false); err != nil {
			d.fail(err)
		}
	}
}

// driverKey is the key of the driver in the context of its claims.
type driverKey struct{}
