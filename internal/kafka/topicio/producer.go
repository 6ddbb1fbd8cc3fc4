package topicio

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

// A Producer is a transactional producer outside of a worker. After a failed transaction, only Abort and Close may be called.
//
// Without transaction.version 2, successive transactions share a producer epoch, so a request that arrives late could act on the next
// transaction. A Producer therefore begins no transaction while an EndTxn of its epoch is unanswered, and aborts by bumping the epoch.
type Producer struct {
	*kgo.Client
	guard *client.TxnGuard
}

// NewProducer returns a producer with the transactional ID. Call Fence before anything that depends on earlier producers having ended.
func NewProducer(transactionalID string, opts ...kgo.Opt) (*Producer, error) {
	guard := client.NewTxnGuard()
	cl, err := client.NewKgo(append(slices.Clip(opts), kgo.TransactionalID(transactionalID), kgo.WithHooks(guard))...)
	if err != nil {
		return nil, err
	}
	return &Producer{cl, guard}, nil
}

// Fence obtains a new producer epoch, which fences earlier producers of the transactional ID and aborts their open transaction. It
// retries until ctx is done.
func (p *Producer) Fence(ctx context.Context) error {
	id, _, err := p.ProducerID(ctx)
	if err == nil && id < 0 { // franz-go would continue without transactions
		return fmt.Errorf("transactions are required, but the brokers do not offer InitProducerId; use a Kafka cluster "+
			"that supports transactions: %w", kerr.UnsupportedVersion)
	}
	return err
}

// Begin begins a transaction.
func (p *Producer) Begin(ctx context.Context) error { return p.guard.Begin(ctx, p.Client) }

// Abort ends a transaction that failed with cause, so that it does not block consumers. If that fails too, the next Fence or the
// transaction timeout ends it.
func (p *Producer) Abort(ctx context.Context, cause error) error {
	if IsFenced(cause) { // fencing has ended the transaction
		return nil
	}
	return client.AbortByEpochBump(ctx, p.Client)
}

// IsFenced reports whether err means that a later producer has taken over the transactional ID.
func IsFenced(err error) bool {
	return errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch)
}
