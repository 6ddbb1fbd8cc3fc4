package database

import (
	"cmp"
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

// follower applies one partition of a sink's log topic to the database. Other goroutines may read its atomics; the
// remaining mutable fields belong to the follower's goroutine.
type follower struct {
	manager     *Manager
	reader      *logReader
	node        *graph.Node
	topic       string
	partition   int32
	stop        context.CancelFunc
	health      *health
	task        *flow.Env // context for applying the error policy to rejected records
	deadLetters *deadLetterBuffer
	batcher     batcher

	next        atomic.Int64 // next offset to process; -1 before the first claim
	written     atomic.Int64 // offset after the last record in the database; 0 if unknown
	prevWritten atomic.Int64 // value of written at the previous purge or the first claim
	retainFrom  atomic.Int64 // first offset that KeepLog still retains
	backlogged  atomic.Bool  // the lag is high enough for backpressure
	fenced      atomic.Bool  // another instance has claimed the log
	applied     atomic.Int64 // time of the last write in Unix ms, or 0
	gone        atomic.Bool  // the follower has exited
	batchSize   int          // current maximum records per write
	epochs      epochHistory // leader epochs of the records read
	aheadSince  time.Time    // since when the database's position has exceeded the high watermark
	hasSplit    bool         // a commit was written in parts, and that is logged

	position *kafkaPosition // nil unless the target is at-least-once
}

func newFollower(k *Manager, n *graph.Node, partition int32, stop context.CancelFunc) *follower {
	f := &follower{
		manager: k, node: n, topic: k.cfg.Plan.ChangelogTopic(n), partition: partition, stop: stop, health: k.health[n.ID],
		reader:      k.readers[n.ID],
		batchSize:   maxBatchSize(n),
		batcher:     batcher{size: n.BatchSize, wait: n.BatchWait, flushed: make(chan struct{}, 1)},
		deadLetters: &deadLetterBuffer{catalog: k.cfg.Catalog},
	}
	f.task = flow.NewEnv(k.cfg.Plan.SubOf(n).ID, partition, f.deadLetters, k.cfg.Plan.Names, nil)
	f.task.App, f.task.Now = k.cfg.Plan.App, func() int64 { return time.Now().UnixMilli() }
	f.task.History, f.task.Log = k.cfg.History, k.cfg.Log
	f.next.Store(-1)
	if n.KeepLog == 0 {
		f.retainFrom.Store(math.MaxInt64)
	}
	return f
}

const (
	minBackoff    = 100 * time.Millisecond // first retry delay after a failure
	maxBackoff    = 5 * time.Second
	fencedBackoff = time.Second // delay before reclaiming a log from another instance
	pollTimeout   = time.Second // a poll this long without records means caught up
)

// run follows the log until ctx is done. It retries transient errors and returns fatal ones.
func (f *follower) run(ctx context.Context) error {
	wait := minBackoff
	for {
		before := f.written.Load()
		err := f.follow(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if f.written.Load() != before {
			wait = minBackoff
		}
		switch {
		case errors.Is(err, flow.ErrFenced):
			f.manager.cfg.Log.Debug("database sink partition was claimed by another instance",
				"into", f.node.Name, "topic", f.topic, "partition", f.partition)
			f.fenced.Store(true)
			f.health.forget(f.partition)
			wait = max(wait, fencedBackoff)
		case isFatal(err):
			return err
		case isBrokerError(err) && !client.Permanent(err): // the workers report broker outages
			f.manager.cfg.Log.Debug("cannot read the log topic of a database sink; retrying", "into", f.node.Name, "error", err)
		default:
			f.health.markFailing(f.partition, err)
		}
		if sleep.For(ctx, wait) != nil {
			return nil
		}
		wait = sleep.Doubled(wait, 1, maxBackoff)
	}
}

// end marks the follower as exited and removes its health status and metrics.
func (f *follower) end() {
	f.gone.Store(true)
	f.health.forget(f.partition)
	f.manager.cfg.Metrics.ForgetDatabase(f.node.Name, f.partition)
}

// isFatal reports whether err persists until an operator intervenes.
func isFatal(err error) bool {
	var gap *GapError
	var record *flow.RecordError
	var permanent *flow.PermanentError
	var panicked *flow.PanicError
	return (errors.As(err, &gap) || errors.As(err, &record) || errors.As(err, &permanent) || errors.As(err, &panicked)) &&
		!flow.IsTransient(err)
}

// brokersError marks an error as coming from Kafka rather than from the database.
type brokersError struct{ err error }

func (e *brokersError) Error() string { return e.err.Error() }
func (e *brokersError) Unwrap() error { return e.err }

func isBrokerError(err error) bool {
	var brokers *brokersError
	return errors.As(err, &brokers)
}

// follow claims the partition in the database and applies records from the stored position until an error occurs. The
// next claim reveals whether the last write succeeded.
func (f *follower) follow(ctx context.Context) error {
	if err := f.manager.checkOwner(ctx, task.ID{Sub: f.task.Sub, Partition: f.partition}); err != nil {
		return err
	}
	claim, err := f.claim(ctx)
	if err != nil {
		return f.wrapError("cannot claim the log partition", err)
	}
	if err := f.rewindIfTruncated(ctx, claim); err != nil {
		return err
	}
	start, end, err := f.logRange(ctx, claim.Position+1)
	if err != nil {
		return err
	}
	if err := f.checkPosition(claim.Position, start, end); err != nil {
		return err
	}
	f.batcher.flush(end) // these records may have waited under an earlier claim; repeated failures must not postpone them forever
	f.deadLetters.records = nil
	clear(f.task.Drops) // rejected records after the position will be counted again
	clear(f.task.DeadLetters)
	f.fenced.Store(false)
	if f.written.Swap(claim.Position+1) == 0 {
		f.prevWritten.Store(claim.Position + 1)
	}
	f.next.Store(claim.Position + 1)
	log, err := f.reader.subscribe(ctx, f.partition, claim.Position+1, &f.batcher)
	if err != nil {
		return err
	}
	defer log.close()
	w := &Writer{Node: f.node, Claim: claim, Task: f.task, Sleep: sleep.For, Held: f.recordPosition,
		Deliver: func(ctx context.Context) error { return f.deadLetters.deliver(ctx, f.reader.client.Client) }}
	commits := commitBuffer{ownBytes: f.manager.cfg.QueueBytes / 2, maxBytes: f.manager.cfg.CommitBytes, turn: f.manager.largeCommit}
	defer commits.endTurn()
	for {
		fetched, err := log.poll(ctx, f.batchSize)
		if err != nil {
			return err
		}
		if err := f.writeBatch(ctx, w, f.writable(&commits, fetched)); err != nil {
			f.batchSize = max(1, f.batchSize/2) // smaller batches may avoid statement timeouts and lock conflicts
			return f.wrapError("write failed", err)
		}
		if err := commits.settle(ctx); err != nil {
			return err
		}
		if err := f.position.recommit(ctx); err != nil {
			return err
		}
		if len(fetched) == 0 || f.written.Load() > claim.Position+1 { // reading only transaction markers does not prove recovery
			f.health.markHealthy(f.partition)
		}
	}
}

// writable returns the records that may be written now.
func (f *follower) writable(commits *commitBuffer, fetched []*kgo.Record) []*kgo.Record {
	if !f.node.Database.WholeCommits {
		return fetched
	}
	complete, isPart := commits.add(fetched)
	if isPart && !f.hasSplit {
		f.hasSplit = true
		f.manager.cfg.Log.Warn("a commit is too large for one database transaction, so readers of the table can see a part of it; "+
			"the limit is a sixteenth of memory-limit, and at most 64 MiB", "into", f.node.Name, "limit_bytes", commits.maxBytes)
	}
	return complete
}

// claim claims the partition. The result has a position even if the target cannot store one.
func (f *follower) claim(ctx context.Context) (claim *flow.Claim, _ error) {
	id := cmp.Or(f.manager.cfg.LogIDs[f.topic], f.manager.cfg.Catalog.ID(f.topic).String())
	err := guarded(ctx, func(ctx context.Context) (err error) {
		if claim, err = f.node.Database.Claim(ctx, f.topic, id, f.partition); err != nil {
			return err
		}
		if claim.Position == PositionInKafka {
			return f.keepPositionInKafka(ctx, claim, id)
		}
		f.position = nil
		return nil
	})
	return claim, err
}

// writeBatch applies fetched records to the database and skips transaction markers.
func (f *follower) writeBatch(ctx context.Context, w *Writer, fetched []*kgo.Record) error {
	if len(fetched) == 0 {
		return nil
	}
	records := make([]*kgo.Record, 0, len(fetched))
	for _, r := range fetched {
		if isRecord(r) {
			records = append(records, r)
		}
	}
	if len(records) > 0 {
		f.epochs.read(records)
		if err := w.Write(ctx, records); err != nil {
			return err
		}
		f.reportRejected()
		f.batchSize += min(f.batchSize, maxBatchSize(f.node)-f.batchSize) // doubles without overflow
	}
	f.next.Store(fetched[len(fetched)-1].Offset + 1)
	return nil
}

// recordPosition records that the database has applied the log up to and including position.
func (f *follower) recordPosition(position int64) {
	f.written.Store(position + 1)
	f.applied.Store(time.Now().UnixMilli())
}

// reportRejected adds the records that the database rejected to the metrics.
func (f *follower) reportRejected() {
	if len(f.task.Drops) == 0 {
		return
	}
	f.manager.cfg.Metrics.CountRejected(f.node.Name, f.task.Drops, f.task.DeadLetters)
	clear(f.task.Drops)
	clear(f.task.DeadLetters)
}

// wrapError adds the sink name, topic and partition to a database error.
func (f *follower) wrapError(what string, err error) error {
	return fmt.Errorf("database sink %s: %s (topic %s, partition %d): %w", f.node.Name, what, f.topic, f.partition, err)
}
