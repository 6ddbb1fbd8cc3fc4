package database

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// A follower brings a database up to one partition of a log.
type follower struct {
	keeper    *Keeper
	node      *graph.Node
	topic     string
	partition int32
	stop      context.CancelFunc
	health    *health
	task      *flow.Task // what a record is rejected with that the database does not take
	letters   *letters

	next    atomic.Int64 // offset up to which the log has been dealt with; -1 before the first claim
	held    atomic.Int64 // offset behind the last record that the database holds, 0 if that is not known
	settled atomic.Int64 // what held was when the log's head was last deleted, or at first
	kept    atomic.Int64 // offset up to which the log has been kept for long enough
	crowded atomic.Bool  // much waits
	fenced  atomic.Bool  // another instance has claimed the log
	applied atomic.Int64 // when the database last took something, ms since the epoch; 0 if it has not
	gone    atomic.Bool  // it follows nothing any more
	most    int          // records that are written at a time
	leaders leaders      // who wrote what was read of the log
	beyond  time.Time    // since when the database is said to hold more than the log does
}

func newFollower(k *Keeper, n *graph.Node, partition int32, stop context.CancelFunc) *follower {
	f := &follower{
		keeper: k, node: n, topic: k.cfg.Plan.ChangelogTopic(n), partition: partition, stop: stop, health: k.health[n.ID], most: mostRecords,
		letters: &letters{catalog: k.cfg.Catalog},
	}
	f.task = flow.NewTask(k.cfg.Plan.SubOf(n).ID, partition, f.letters, k.cfg.Plan.Names, nil)
	f.task.App, f.task.Now = k.cfg.Plan.App, func() int64 { return time.Now().UnixMilli() }
	f.next.Store(-1)
	if n.KeepLog == 0 {
		f.kept.Store(math.MaxInt64)
	}
	return f
}

const (
	leastWait   = 100 * time.Millisecond // before a database that has failed is tried again
	mostWait    = 5 * time.Second
	fencedWait  = time.Second // before a log is claimed again that another instance has claimed
	quiet       = time.Second // without records, after which a log is taken for written
	mostRecords = 5000        // that are written at a time, at most
)

// run follows the log until ctx ends, and returns what nobody but a user can mend.
func (f *follower) run(ctx context.Context) error {
	wait := leastWait
	for {
		before := f.held.Load()
		err := f.follow(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if f.held.Load() != before {
			wait = leastWait
		}
		switch {
		case errors.Is(err, flow.ErrFenced):
			f.keeper.cfg.Log.Debug("another instance has claimed a log", "into", f.node.Name, "topic", f.topic, "partition", f.partition)
			f.fenced.Store(true)
			f.health.forget(f.partition)
			wait = max(wait, fencedWait)
		case isFinal(err):
			return err
		case isOfBrokers(err) && !client.Permanent(err): // brokers that are away are the workers' concern
			f.keeper.cfg.Log.Debug("a log cannot be followed for now", "into", f.node.Name, "error", err)
		default:
			f.health.fails(f.partition, err)
		}
		if sleep.For(ctx, wait) != nil {
			return nil
		}
		wait = min(2*wait, mostWait)
	}
}

// end notes that the log is followed no more.
func (f *follower) end() {
	f.gone.Store(true)
	f.health.forget(f.partition)
	f.keeper.cfg.Metrics.Left(f.node.Name, f.partition)
}

// isFinal reports whether an error stays the same until somebody does something.
func isFinal(err error) bool {
	var gap *GapError
	var record *flow.RecordError
	var permanent *flow.PermanentError
	var panicked *flow.PanicError
	return (errors.As(err, &gap) || errors.As(err, &record) || errors.As(err, &permanent) || errors.As(err, &panicked)) && !flow.Passes(err)
}

// A brokersError is one of Kafka's, and not of the database.
type brokersError struct{ err error }

func (e *brokersError) Error() string { return e.err.Error() }
func (e *brokersError) Unwrap() error { return e.err }

func isOfBrokers(err error) bool {
	var brokers *brokersError
	return errors.As(err, &brokers)
}

// follow claims the log, and writes to the database what it says from where that stands. It returns why it cannot go on: what of
// the last records was written then, the next claim tells.
func (f *follower) follow(ctx context.Context) error {
	if err := f.keeper.owns(ctx, task.ID{Sub: f.task.Sub, Partition: f.partition}); err != nil {
		return err
	}
	id := f.keeper.cfg.Catalog.ID(f.topic).String()
	var claim *flow.Claim
	err := guarded(ctx, func(ctx context.Context) (err error) {
		claim, err = f.node.Database.Claim(ctx, f.topic, id, f.partition)
		return err
	})
	if err != nil {
		return f.explain("cannot claim the log", err)
	}
	if err := f.rejoin(ctx, claim); err != nil {
		return err
	}
	if err := f.within(ctx, claim.Position); err != nil {
		return err
	}
	clear(f.task.Drops) // what was rejected before, and not passed, is rejected again
	clear(f.task.Letters)
	f.fenced.Store(false)
	if f.held.Swap(claim.Position+1) == 0 {
		f.settled.Store(claim.Position + 1)
	}
	f.next.Store(claim.Position + 1)
	cl, err := f.reader(claim.Position + 1)
	if err != nil {
		return err
	}
	defer cl.Close()
	w := &Writer{Node: f.node, Claim: claim, Task: f.task, Sleep: sleep.For, Held: f.holds,
		Deliver: func(ctx context.Context) error { return f.letters.deliver(ctx, cl) }}
	for {
		wait, cancel := context.WithTimeout(ctx, quiet)
		fetches := cl.PollRecords(wait, f.most)
		cancel()
		if err := f.fetchError(fetches); err != nil {
			return err
		}
		if err := f.take(ctx, w, fetches.Records()); err != nil {
			f.most = max(1, f.most/2) // what takes longer than a server allows, or meets others' locks, may do so in parts
			return f.explain("it does not take what it is to hold", err)
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if fetches.NumRecords() == 0 || f.held.Load() > claim.Position+1 { // and not only the end of a transaction was read
			f.health.well(f.partition)
		}
	}
}

// take writes what was fetched. Ends of transactions are among it, and take an offset each.
func (f *follower) take(ctx context.Context, w *Writer, fetched []*kgo.Record) error {
	if len(fetched) == 0 {
		return nil
	}
	records := make([]*kgo.Record, 0, len(fetched))
	for _, r := range fetched {
		if !r.Attrs.IsControl() {
			records = append(records, r)
		}
	}
	if len(records) > 0 {
		f.leaders.read(records)
		if err := w.Write(ctx, records); err != nil {
			return err
		}
		f.count()
		f.most = min(2*f.most, mostRecords)
	}
	f.next.Store(fetched[len(fetched)-1].Offset + 1)
	return nil
}

// holds notes that the database has passed an offset.
func (f *follower) holds(position int64) {
	f.held.Store(position + 1)
	f.applied.Store(time.Now().UnixMilli())
}

// count tells of the records that the database has refused.
func (f *follower) count() {
	if len(f.task.Drops) == 0 {
		return
	}
	f.keeper.cfg.Metrics.Refused(f.node.Name, f.task.Drops, f.task.Letters)
	clear(f.task.Drops)
	clear(f.task.Letters)
}

// reader returns a client that reads the log as far as it is committed, and writes dead letters.
func (f *follower) reader(from int64) (*kgo.Client, error) {
	c := f.keeper.cfg
	return kgo.NewClient(append(c.Options[:len(c.Options):len(c.Options)],
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{f.topic: {f.partition: kgo.NewOffset().At(from)}}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchMaxPartitionBytes(c.Fetch),
		// A letter may be written twice, and must not be given up.
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(), kgo.ProducerBatchMaxBytesFn(c.Catalog.MaxBytes))...)
}

// fetchError returns the first error that the client does not mend by itself.
func (f *follower) fetchError(fetches kgo.Fetches) (err error) {
	fetches.EachError(func(_ string, _ int32, e error) {
		if err == nil && !client.Passes(e) && !errors.Is(e, context.DeadlineExceeded) && !errors.Is(e, context.Canceled) {
			err = &brokersError{fmt.Errorf("topic %s, partition %d: cannot be read: %w", f.topic, f.partition, e)}
		}
	})
	return err
}

// explain says whose trouble an error of the database is.
func (f *follower) explain(what string, err error) error {
	return fmt.Errorf("database of %s: %s (topic %s, partition %d): %w", f.node.Name, what, f.topic, f.partition, err)
}
