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
)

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

// startAddPartitions adds the regularly written partitions in the background. It does nothing with a single broker,
// where there is no gain, or under TxnV1, where franz-go adds the partitions and must know of each.
func (o *output) startAddPartitions() {
	if o.c.protocol == TxnV1 || o.hold.on || len(o.c.kgo.DiscoveredBrokers()) < 2 {
		return
	}
	var topics []kmsg.AddPartitionsToTxnRequestTopic
	for name, trs := range o.tracked {
		t := kmsg.NewAddPartitionsToTxnRequestTopic()
		t.Topic = name
		for p, tr := range trs {
			if tr.streak >= steadyCommits {
				t.Partitions = append(t.Partitions, int32(p))
			}
		}
		if len(t.Partitions) > 0 {
			topics = append(topics, t)
		}
	}
	if len(topics) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(o.c.cfg.Context, addTimeout)
	ended := make(chan struct{})
	o.adder = partitionAdder{ended: ended, stop: cancel}
	go func() {
		defer close(ended)
		defer cancel()
		if o.c.addPartitions(ctx, topics) == nil {
			_ = o.c.addOffsets(ctx)
		}
	}()
}

// addPartitions adds partitions to the current transaction.
func (c *Client) addPartitions(ctx context.Context, topics []kmsg.AddPartitionsToTxnRequestTopic) error {
	return c.retryConcurrentTxn(ctx, func(id int64, epoch int16) error {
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
	return c.retryConcurrentTxn(ctx, func(id int64, epoch int16) error {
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

// retryConcurrentTxn calls f until it returns something other than CONCURRENT_TRANSACTIONS.
func (c *Client) retryConcurrentTxn(ctx context.Context, f func(id int64, epoch int16) error) error {
	id, epoch, err := c.kgo.ProducerID(ctx)
	if err != nil {
		return err
	}
	for {
		if err := f(id, epoch); !errors.Is(err, kerr.ConcurrentTransactions) {
			return err
		}
		if err := sleep.For(ctx, addBackoff); err != nil {
			return err
		}
	}
}
