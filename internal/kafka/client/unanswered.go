package client

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// unanswered is a client hook that counts the requests of one type that were written and got no response. Such a request
// may still reach the broker at any time. Returned errors do not reveal it: franz-go resends it and reports success.
type unanswered struct {
	key   kmsg.Key
	count atomic.Int64
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (u *unanswered) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if kmsg.Key(key) == u.key {
		u.count.Add(1)
	}
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (u *unanswered) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if kmsg.Key(key) == u.key && err == nil {
		u.count.Add(-1)
	}
}

// ErrUnansweredCommit means that a client must be replaced before anything more is committed. No producer epoch fences
// a plain OffsetCommit, so a late one would move offsets back. A new client gets a new member ID, which does fence it.
var ErrUnansweredCommit = errors.New("an OffsetCommit request got no response and may still arrive; the worker must rejoin the " +
	"consumer group so that the broker rejects the late request")

// Usable returns ErrUnansweredCommit if the client must be replaced, and nil otherwise.
func (c *Client) Usable() error {
	if c.commitInDoubt {
		return ErrUnansweredCommit
	}
	return nil
}

// ErrUnansweredEndTxn means that a producer must be replaced before it begins another transaction.
var ErrUnansweredEndTxn = errors.New("an EndTxn request got no response; if it reaches the broker late, " +
	"it could commit or abort the next transaction")

// A TxnGuard protects a transactional producer against late EndTxn requests on brokers without transaction.version 2,
// where successive transactions share a producer epoch. It must be registered with kgo.WithHooks.
type TxnGuard struct {
	unanswered

	// As of the beginning of the previous transaction.
	id     int64
	epoch  int16
	before int64 // unanswered requests
}

// NewTxnGuard returns a guard for one producer.
func NewTxnGuard() *TxnGuard { return &TxnGuard{unanswered: unanswered{key: kmsg.EndTxn}} }

// Begin begins a transaction, unless an EndTxn request of the same epoch may still arrive.
func (g *TxnGuard) Begin(ctx context.Context, producer *kgo.Client) error {
	id, epoch, err := producer.ProducerID(ctx)
	if err != nil {
		return err
	}
	count := g.count.Load()
	if count > g.before && id == g.id && epoch == g.epoch {
		return ErrUnansweredEndTxn
	}
	g.id, g.epoch, g.before = id, epoch, count
	return producer.BeginTransaction()
}
