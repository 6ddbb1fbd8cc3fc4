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

// An adding tells the transaction's coordinator in one request which partitions the transaction will write. Brokers tell it by
// themselves when first records come, each for the partitions that it leads: the coordinator takes one such request at a time,
// writes it to its replicas, and refuses the others meanwhile. Flushing a commit to three brokers then takes several times as
// long. What is written meanwhile is held back.
//
// It saves time and nothing else: where it fails, brokers do it as ever.
type adding struct {
	ended <-chan struct{} // nil if nothing was to be added
	stop  context.CancelFunc
}

const (
	// A partition that was written in so many commits in a row will be written in the next. One that is not gets a marker all the
	// same, as each partition of a transaction.
	steady = 2
	// addingLimit is how long records are held back at most.
	addingLimit = time.Second
	// addingPause is between two attempts, while the last transaction ends.
	addingPause = 5 * time.Millisecond
)

func (a *adding) begun() bool { return a.ended != nil }

// busy reports whether records are to be held back.
func (a *adding) busy() bool {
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

// wait returns when nothing needs to be held back any more.
func (a *adding) wait(ctx context.Context) {
	if a.begun() {
		select {
		case <-a.ended:
		case <-ctx.Done():
		}
	}
}

// forget gives it up, if it is still under way.
func (a *adding) forget() {
	if a.begun() {
		a.stop()
		<-a.ended
	}
	*a = adding{}
}

// add begins to add the partitions that are written in each commit. With a single broker there is nothing to gain.
func (o *output) add() {
	if o.hold.on || len(o.c.kgo.DiscoveredBrokers()) < 2 {
		return
	}
	var topics []kmsg.AddPartitionsToTxnRequestTopic
	for name, trs := range o.tracked {
		t := kmsg.NewAddPartitionsToTxnRequestTopic()
		t.Topic = name
		for p, tr := range trs {
			if tr.streak >= steady {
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
	ctx, cancel := context.WithTimeout(o.c.cfg.Context, addingLimit)
	ended := make(chan struct{})
	o.adding = adding{ended: ended, stop: cancel}
	go func() {
		defer close(ended)
		defer cancel()
		if o.c.addPartitions(ctx, topics) == nil {
			_ = o.c.addOffsets(ctx)
		}
	}()
}

// addPartitions returns when the coordinator has added the partitions, or will not.
func (c *Client) addPartitions(ctx context.Context, topics []kmsg.AddPartitionsToTxnRequestTopic) error {
	return c.whenFree(ctx, func(id int64, epoch int16) error {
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

// addOffsets does the same for the partition that holds the group's offsets.
func (c *Client) addOffsets(ctx context.Context) error {
	return c.whenFree(ctx, func(id int64, epoch int16) error {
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

// whenFree calls f until the coordinator is done with the last transaction, or with another request.
func (c *Client) whenFree(ctx context.Context, f func(id int64, epoch int16) error) error {
	id, epoch, err := c.kgo.ProducerID(ctx)
	if err != nil {
		return err
	}
	for {
		if err := f(id, epoch); !errors.Is(err, kerr.ConcurrentTransactions) {
			return err
		}
		if err := sleep.For(ctx, addingPause); err != nil {
			return err
		}
	}
}
