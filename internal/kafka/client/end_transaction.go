package client

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Invariant: no transaction begins in an epoch in which a request of an earlier transaction could still change it. Under
// TxnV2 the brokers ensure that. Under TxnV1 the client becomes unusable instead, and its successor bumps the epoch.

// txnRequests are the request types that add to a transaction.
var txnRequests = []kmsg.Key{kmsg.AddPartitionsToTxn, kmsg.Produce, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit}

// errNoEndTxn guards against franz-go's view of the transaction differing from the worker's.
var errNoEndTxn = errors.New("internal error: the Kafka client sent no EndTxn request for a transaction with records; " +
	"report this as a bug in Weir")

// End implements checkpoint.Log.
func (c *Client) End(ctx context.Context) error {
	if !c.out.open {
		return nil
	}
	if c.cfg.Transactional {
		sent, err := c.endTxn(ctx, kgo.TryCommit)
		if err != nil {
			return err
		}
		if !sent {
			return errNoEndTxn
		}
	}
	c.out.committed()
	c.out.reset()
	return nil
}

// Abort discards buffered records and aborts the transaction. The client must be replaced after an error, or if Usable
// then returns one; Init on the new client resolves the transaction.
func (c *Client) Abort(ctx context.Context) error {
	if !c.out.open {
		return nil
	}
	if c.out.adder.begun() {
		c.out.adder.reset()
		c.out.release() // without a produce call, franz-go would not send EndTxn
	}
	err := c.kgo.AbortBufferedRecords(ctx)
	if c.cfg.Transactional {
		err = errors.Join(err, c.abortTxn(ctx, err == nil))
	}
	if err == nil {
		c.out.reset()
	}
	return err
}

// abortTxn aborts the transaction. drained is true if no Produce request is in flight.
//
// Under TxnV1, EndTxn keeps the epoch, so a late write could join the next transaction. It is used only if every request
// was answered, which keeps the client and its group membership through routine aborts.
func (c *Client) abortTxn(ctx context.Context, drained bool) error {
	if c.protocol == TxnV2 || drained && c.unusable == nil && c.requests.unanswered(txnRequests...) == 0 {
		sent, err := c.endTxn(ctx, kgo.TryAbort)
		// After a fatal producer error, EndTransaction does nothing and returns nil, so the transaction may still be open.
		_, _, failed := c.kgo.ProducerID(ctx)
		if err = errors.Join(err, failed); err != nil || sent || c.protocol == TxnV2 {
			return err
		}
		if c.requests.written(txnRequests...) == c.out.requestsBefore {
			return nil // the brokers never learned of the transaction
		}
	}
	if c.unusable == nil {
		c.unusable = errEpochBumped
	}
	return AbortByEpochBump(ctx, c.kgo)
}

// endTxn ends the transaction with EndTxn, and reports whether franz-go sent that request. It makes the client unusable if
// the next transaction would not be safe from late requests.
func (c *Client) endTxn(ctx context.Context, outcome kgo.TransactionEndTry) (sent bool, err error) {
	id, epoch, idErr := c.kgo.ProducerID(ctx)
	before := c.requests.written(kmsg.EndTxn)
	err = c.kgo.EndTransaction(ctx, outcome)
	c.out.lastEnd = time.Now()
	attempts := c.requests.written(kmsg.EndTxn) - before
	switch {
	case c.protocol == TxnV1 && (err != nil || attempts > 1):
		c.unusable = errLateEndTxn
	case c.protocol == TxnV2 && err == nil && idErr == nil && attempts > 0:
		// franz-go decides by what its own connections reported, which differs while transaction.version changes.
		if nextID, nextEpoch, err := c.kgo.ProducerID(ctx); err == nil && nextID == id && nextEpoch == epoch {
			c.cfg.Brokers.fellBack.Store(true)
			c.unusable = errNoEpochBump
		}
	}
	return attempts > 0, err
}
