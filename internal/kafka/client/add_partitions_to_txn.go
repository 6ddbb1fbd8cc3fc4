package client

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/kafka/txn"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// partitionAdder adds the expected partitions to a transaction in a single AddPartitionsToTxn request, while records
// are buffered. Otherwise each partition leader adds its own on the first produce. The coordinator replicates one such
// request at a time and rejects the rest, which makes a flush to three brokers several times slower.
//
// This is only an optimization: if it fails, the brokers add the partitions as usual.
type partitionAdder struct {
	ended <-chan struct{} // closed on completion; nil if no request was started
	stop  context.CancelFunc
}

const (
	// steadyCommits is the number of consecutive commits that must write a partition before it is added in advance. An
	// added partition gets a transaction marker even if it receives no records.
	steadyCommits = 2
	// addTimeout bounds how long records are buffered.
	addTimeout = time.Second
	// addBackoff is the retry delay while the previous transaction completes.
	addBackoff = 5 * time.Millisecond
	// urgentAddBackoff replaces it for the first few retries if a commit is waiting.
	urgentAddBackoff = time.Millisecond
	// brokerAddBackoff is the retry delay of a leader that adds a partition itself: the default of add.partitions.to.txn.retry.backoff.ms.
	brokerAddBackoff = 20 * time.Millisecond
)

// start runs the requests in the background. There is at most one call per transaction.
func (a *partitionAdder) start(ctx context.Context, requests func(context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, addTimeout)
	ended := make(chan struct{})
	*a = partitionAdder{ended: ended, stop: cancel}
	go func() {
		defer close(ended)
		defer cancel()
		requests(ctx)
	}()
}

func (a *partitionAdder) begun() bool { return a.ended != nil }

// busy reports whether the request is in flight, in which case records must be buffered.
func (a *partitionAdder) busy() bool {
	if !a.begun() {
		return false
	}
	select {
	case <-a.ended:
		return false
	default:
		return true
	}
}

// wait blocks until the request completes or ctx is done.
func (a *partitionAdder) wait(ctx context.Context) {
	if a.begun() {
		select {
		case <-a.ended:
		case <-ctx.Done():
		}
	}
}

// reset cancels any request in flight and waits for it to return.
func (a *partitionAdder) reset() {
	if a.begun() {
		a.stop()
		<-a.ended
	}
	*a = partitionAdder{}
}

// addsPartitions reports whether the client adds partitions itself. With a single broker there is no gain, and under TxnV1 franz-go adds
// the partitions and must know of each.
func (c *Client) addsPartitions() bool {
	return c.cfg.Transactional && c.protocol == TxnV2 && len(c.kgo.DiscoveredBrokers()) > 1
}

// addSteadyPartitions starts to add the regularly written partitions, and the offsets, to a transaction that has just begun.
func (o *output) addSteadyPartitions() {
	if o.hold.on || o.hold.mode == SendForEarlyCommit || !o.c.addsPartitions() {
		return
	}
	if topics, n := o.partitionsWhere(func(tr *tracker) bool { return tr.streak >= steadyCommits }); n > 0 {
		o.adder.start(o.c.cfg.Context, func(ctx context.Context) {
			if o.c.addPartitions(ctx, topics, addBackoff) == nil {
				_ = o.c.addOffsets(ctx)
			}
		})
	}
}

// addBufferedPartitions starts to add the partitions of an early commit, if their leaders would probably have to wait brokerAddBackoff:
// when the previous transaction may still be completing, or when several of them would add partitions at once.
//
// It adds only partitions with a buffered record, which Flush or Abort then produces, so franz-go always sends EndTxn.
func (o *output) addBufferedPartitions() {
	if o.hold.mode != SendForEarlyCommit || o.adder.begun() || int64(len(o.hold.records)) != o.sent {
		return
	}
	topics, n := o.partitionsWhere(func(tr *tracker) bool { return tr.sent > 0 })
	if n > 1 || n == 1 && time.Since(o.lastEnd) < brokerAddBackoff {
		o.adder.start(o.c.cfg.Context, func(ctx context.Context) { _ = o.c.addPartitions(ctx, topics, urgentAddBackoff) })
	}
}

// partitionsWhere returns the selected partitions, and their number.
func (o *output) partitionsWhere(selected func(*tracker) bool) (topics []kmsg.AddPartitionsToTxnRequestTopic, n int) {
	for name, trs := range o.tracked {
		t := kmsg.NewAddPartitionsToTxnRequestTopic()
		t.Topic = name
		for p, tr := range trs {
			if selected(tr) {
				t.Partitions = append(t.Partitions, int32(p))
			}
		}
		if len(t.Partitions) > 0 {
			topics, n = append(topics, t), n+len(t.Partitions)
		}
	}
	return topics, n
}

// addPartitions adds partitions to the current transaction.
func (c *Client) addPartitions(ctx context.Context, topics []kmsg.AddPartitionsToTxnRequestTopic, backoff time.Duration) error {
	return c.retryConcurrentTxn(ctx, backoff, func(id int64, epoch int16) error {
		req := kmsg.NewPtrAddPartitionsToTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch = txn.ID(c.cfg.Group, c.cfg.Instance), id, epoch
		req.Topics = topics
		resp, err := req.RequestWith(ctx, c.kgo)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// addOffsets adds the group's offsets partition to the current transaction.
func (c *Client) addOffsets(ctx context.Context) error {
	return c.retryConcurrentTxn(ctx, addBackoff, func(id int64, epoch int16) error {
		req := kmsg.NewPtrAddOffsetsToTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch = txn.ID(c.cfg.Group, c.cfg.Instance), id, epoch
		req.Group = c.cfg.Group
		resp, err := req.RequestWith(ctx, c.kgo)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// retryConcurrentTxn calls f until it returns something other than CONCURRENT_TRANSACTIONS. The backoff grows to addBackoff.
func (c *Client) retryConcurrentTxn(ctx context.Context, backoff time.Duration, f func(id int64, epoch int16) error) error {
	id, epoch, err := c.kgo.ProducerID(ctx)
	if err != nil {
		return err
	}
	for ; ; backoff = min(backoff+backoff/2, addBackoff) {
		if err := f(id, epoch); !errors.Is(err, kerr.ConcurrentTransactions) {
			return err
		}
		if err := sleep.For(ctx, backoff); err != nil {
			return err
		}
	}
}
