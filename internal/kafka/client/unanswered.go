package client

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// requestCounts is a client hook that counts requests and responses by type. A request without a response may still reach
// the broker at any time. Returned errors do not reveal it: franz-go resends it and reports success.
type requestCounts struct {
	byKey [kmsg.MaxKey + 1]struct{ written, unanswered atomic.Int64 }
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (r *requestCounts) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	r.byKey[key].written.Add(1)
	r.byKey[key].unanswered.Add(1)
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (r *requestCounts) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if err == nil {
		r.byKey[key].unanswered.Add(-1)
	}
}

func (r *requestCounts) written(keys ...kmsg.Key) (n int64) {
	for _, key := range keys {
		n += r.byKey[key].written.Load()
	}
	return n
}

func (r *requestCounts) unanswered(keys ...kmsg.Key) (n int64) {
	for _, key := range keys {
		n += r.byKey[key].unanswered.Load()
	}
	return n
}

// ErrUnusable means that a client must be replaced before anything more is produced or committed, because one of its
// requests may still reach a broker. The new client's member ID and producer epoch make the broker reject that request.
var ErrUnusable = errors.New("the Kafka client must be replaced, so that the brokers reject its requests that may still arrive")

// The reasons for ErrUnusable.
var (
	// No producer epoch fences a plain OffsetCommit, so a late one would move offsets back.
	errLateOffsetCommit = fmt.Errorf("an OffsetCommit request got no response; %w", ErrUnusable)
	// TxnOffsetCommit has no sequence number, so a late one would overwrite the offsets of the next transaction.
	errLateTxnOffsetCommit = fmt.Errorf("a TxnOffsetCommit request got no response; %w", ErrUnusable)
	// A late EndTxn would commit or abort the next transaction.
	errLateEndTxn  = fmt.Errorf("an EndTxn request failed or had to be resent; %w", ErrUnusable)
	errEpochBumped = fmt.Errorf("a transaction with unanswered requests was aborted; %w", ErrUnusable)
	errNoEpochBump = fmt.Errorf("the brokers no longer use transaction.version 2; %w", ErrUnusable)
)

// Usable returns an error that wraps ErrUnusable if the client must be replaced, and nil otherwise.
func (c *Client) Usable() error { return c.unusable }
