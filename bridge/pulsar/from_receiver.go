package pulsar

import (
	"context"
	"fmt"
	"sync"
	"time"

	pulsargo "github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/crypto"
)

// The limits of a batch of stream.Source.
const (
	maxBatchMessages = 10_000
	maxBatchBytes    = 8 << 20
)

// A delivery is a message, or an entry that the client has dropped.
type delivery struct {
	partition string
	id, next  messageID
	message   pulsargo.Message // nil if dropped
	reason    string           // why it was dropped
}

// A receiver is a consumer that reads one batch ahead.
//
// The client limits its queue only by the number of messages, per partition. So the receiver takes the messages from an interceptor,
// which runs on the goroutine that reads the connection, and blocks that while the batch is full. If this lasts for a minute, a
// keepalive fails and the source is opened again.
type receiver struct {
	client   pulsargo.Client
	consumer pulsargo.Consumer
	alive    context.Context
	fail     context.CancelCauseFunc
	arrived  chan struct{} // has a value after the batch has become non-empty

	mu    sync.Mutex
	taken sync.Cond // also signaled by close
	batch []delivery
	bytes int
}

type clientFactory func(clientEvents) (pulsargo.Client, error)

func newReceiver(ctx context.Context, newClient clientFactory, topic, subscription string) (_ *receiver, err error) {
	r := &receiver{arrived: make(chan struct{}, 1)}
	if r.client, err = newClient(clientEvents{dropped: r.dropped}); err != nil {
		return nil, err
	}
	r.taken.L = &r.mu
	r.alive, r.fail = context.WithCancelCause(context.Background())
	r.consumer, err = create(ctx, func() (pulsargo.Consumer, error) {
		return r.client.Subscribe(pulsargo.ConsumerOptions{
			Topic: topic, SubscriptionName: subscription, Type: pulsargo.Exclusive,
			SubscriptionInitialPosition: pulsargo.SubscriptionPositionEarliest, AutoDiscoveryPeriod: never,
			Interceptors: pulsargo.ConsumerInterceptors{r}, ReceiverQueueSize: maxBatchMessages,
			MessageChannel:       make(chan pulsargo.ConsumerMessage, 1000),
			MaxReconnectToBroker: new(uint(0)), BackOffPolicyFunc: onDisconnect(r.fail),
			AckGroupingOptions: &pulsargo.AckGroupingOptions{}, ExpireTimeOfIncompleteChunk: 2 * time.Minute,
			// By default, the client would skip an encrypted message without saying which.
			Decryption: &pulsargo.MessageDecryptionInfo{ConsumerCryptoFailureAction: crypto.ConsumerCryptoFailureActionDiscard},
		})
	})
	if err != nil {
		r.close()
		return nil, fmt.Errorf("cannot consume subscription %s, which must have no other consumer: %w", subscription, err)
	}
	go r.drain()
	return r, nil
}

// drain discards the client's copies of the messages, which makes it request more.
func (r *receiver) drain() {
	for {
		if _, err := r.consumer.Receive(context.Background()); err != nil { // the consumer is closed
			r.fail(err)
			return
		}
	}
}

// BeforeConsume implements the client's ConsumerInterceptor, as do the next two methods.
func (r *receiver) BeforeConsume(m pulsargo.ConsumerMessage) {
	id := messageID{m.ID().LedgerID(), m.ID().EntryID(), max(m.ID().BatchIdx(), 0)}
	next := messageID{id.Ledger, id.Entry, id.Index + 1}
	if next.Index >= m.ID().BatchSize() {
		next = id.plusEntries(1)
	}
	r.add(delivery{partition: m.Topic(), id: id, next: next, message: m.Message}, sizeOf(m.Key(), m.Payload(), m.Properties()))
}

func (*receiver) OnAcknowledge(pulsargo.Consumer, pulsargo.MessageID)        {}
func (*receiver) OnNegativeAcksSend(pulsargo.Consumer, []pulsargo.MessageID) {}

// dropped counts the entry as large, because its content is only fetched later.
func (r *receiver) dropped(partition string, entry messageID, reason string) {
	r.add(delivery{partition: partition, id: entry, next: entry.plusEntries(1), reason: reason}, maxBatchBytes/2)
}

func (r *receiver) add(d delivery, size int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.alive.Err() == nil && len(r.batch) > 0 && (len(r.batch) == maxBatchMessages || r.bytes+size > maxBatchBytes) {
		r.taken.Wait()
	}
	if r.alive.Err() != nil {
		return
	}
	if r.batch, r.bytes = append(r.batch, d), r.bytes+size; len(r.batch) == 1 {
		r.arrived <- struct{}{} // cannot block: take received the last value before it emptied the batch
	}
}

// take waits for deliveries. It returns none if the deadline passes.
func (r *receiver) take(ctx context.Context, deadline time.Time) ([]delivery, error) {
	select {
	case <-r.arrived:
	case <-time.After(time.Until(deadline)):
		return nil, nil
	case <-r.alive.Done():
		return nil, context.Cause(r.alive)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	batch := r.batch
	r.batch, r.bytes = make([]delivery, 0, len(batch)), 0
	r.taken.Broadcast()
	return batch, nil
}

// acknowledge does not wait for a response. A lost acknowledgement is made up for by the next one, or when the source opens.
func (r *receiver) acknowledge(partition int, upTo messageID) error {
	return r.consumer.AckIDCumulative(pulsargo.NewMessageID(upTo.Ledger, upTo.Entry, -1, int32(partition)))
}

func (r *receiver) close() {
	r.mu.Lock()
	r.fail(nil)
	r.taken.Broadcast()
	r.mu.Unlock()
	closeClient(r.client)
}
