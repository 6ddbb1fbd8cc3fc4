package pulsar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	pulsargo "github.com/apache/pulsar-client-go/pulsar"

	"github.com/weirstream/weir/stream"
)

const batchMessages = 1000

var (
	errTopicLimit = errors.New("the topic's own maxMessageSize is exceeded")
	// errLimitLearned asks for another attempt. Each halves the sink's batchBytes or sets its hasTopicLimit, so their number is bounded.
	errLimitLearned = errors.New("a batch was too large")
)

// An envelope is a message that is ready to be sent.
type envelope struct {
	*pulsargo.ProducerMessage
	size     int64
	accepted *bool
}

// A producer sends the messages of one caller at a time.
//
// No message may be stored after an earlier one of its key has failed, because the retry would reverse their order. But the client and
// the broker both reject a batch that is too large, and accept the next. So only one batch is in flight to each partition. The client
// does not split it, except by key, or if the brokers' own limit is about as small as a batch.
type producer struct {
	sink       *sink
	admin      adminTopic
	client     pulsargo.Client
	partitions []partitionProducer
	checked    time.Time

	alive context.Context // ends when a batch may be stuck in the client, which must then be closed
	fail  context.CancelCauseFunc
}

type partitionProducer struct {
	pulsargo.Producer // nil until it is needed
	name              string
}

func newProducer(s *sink) (p *producer, err error) {
	p = &producer{sink: s}
	p.alive, p.fail = context.WithCancelCause(context.Background())
	if p.admin, err = s.cluster.adminTopic(s.topic); err == nil {
		p.client, err = s.cluster.newClient(clientEvents{tooLarge: func() { p.fail(errTopicLimit) }})
	}
	return p, err
}

func (p *producer) Close() { closeClient(p.client) }

func (p *producer) readPartitions(ctx context.Context) error {
	topics, err := p.admin.partitions(ctx)
	if err != nil {
		return err
	} else if len(topics) < len(p.partitions) {
		return errors.New("the topic was recreated with fewer partitions")
	}
	for _, added := range topics[len(p.partitions):] {
		p.partitions = append(p.partitions, partitionProducer{name: added.name})
	}
	p.checked = time.Now()
	return nil
}

// send sends the messages that have not been accepted yet. A permanent error means that one of them is too large.
func (p *producer) send(ctx context.Context, task int32, envelopes []envelope) error {
	defer context.AfterFunc(ctx, func() { p.fail(ctx.Err()) })()
	routed := make([][]envelope, len(p.partitions))
	for _, e := range envelopes {
		hash := uint32(task)
		if e.Key != "" {
			hash = javaHash(e.Key)
		}
		if i := hash % uint32(len(routed)); !*e.accepted {
			routed[i] = append(routed[i], e)
		}
	}
	errs, isSerial := make([]error, len(routed)), p.sink.hasTopicLimit.Load()
	var sending sync.WaitGroup
	for i, share := range routed {
		if len(share) == 0 {
			continue
		}
		if !isSerial {
			sending.Go(func() { errs[i] = p.sendToPartition(&p.partitions[i], share, false) })
		} else if err := p.sendToPartition(&p.partitions[i], share, true); err != nil {
			return err
		}
	}
	sending.Wait()
	return cmp.Or(errs...)
}

func (p *producer) sendToPartition(to *partitionProducer, envelopes []envelope, isSerial bool) error {
	for len(envelopes) > 0 {
		batch, size := nextBatch(envelopes, p.sink.batchBytes.Load())
		switch err := p.sendBatch(to, batch); {
		case err == nil:
			envelopes = envelopes[len(batch):]
		case errors.Is(err, errTopicLimit) && !isSerial: // it may concern another partition
			p.sink.hasTopicLimit.Store(true)
			return errLimitLearned
		case !errors.Is(err, errTopicLimit) && !strings.Contains(err.Error(), "exceeds MaxMessageSize"): // one such error is not exported
			p.fail(err)
			return fmt.Errorf("%s: %w", to.name, err)
		case len(batch) > 1: // size exceeds the limit, so later batches still use half of it
			p.fail(errLimitLearned)
			p.sink.batchBytes.Store(min(size/2, p.sink.batchBytes.Load()))
			return errLimitLearned
		default:
			return stream.Permanent(fmt.Errorf("a record of about %d bytes cannot be sent: %w; "+
				"make it smaller, or raise Pulsar's maxMessageSize", size, err))
		}
	}
	return nil
}

// nextBatch returns at least one message.
func nextBatch(envelopes []envelope, maxBytes int64) (_ []envelope, size int64) {
	for i, e := range envelopes {
		if i > 0 && (i == batchMessages || size+e.size > maxBytes) {
			return envelopes[:i], size
		}
		size += e.size
	}
	return envelopes, size
}

// sendBatch marks the messages that the broker has stored, and returns the first error.
func (p *producer) sendBatch(to *partitionProducer, batch []envelope) (err error) {
	ctx, cancel := context.WithTimeoutCause(p.alive, requestTimeout, errors.New("the broker has not responded in time"))
	defer cancel()
	if to.Producer == nil {
		options := pulsargo.ProducerOptions{
			Topic: to.name, BatcherBuilderType: p.sink.batcher, BatchingMaxPublishDelay: never, PartitionsAutoDiscoveryInterval: never,
			BatchingMaxMessages: batchMessages, MaxPendingMessages: batchMessages, BatchingMaxSize: 2 * defaultBatchBytes,
			SendTimeout: -1, MaxReconnectToBroker: new(uint(0)), BackOffPolicyFunc: onDisconnect(p.fail),
		}
		if to.Producer, err = create(ctx, func() (pulsargo.Producer, error) { return p.client.CreateProducer(options) }); err != nil {
			return err
		}
	}
	type outcome struct {
		envelope
		err error
	}
	outcomes := make(chan outcome, len(batch)) // callbacks can outlive this call
	for _, e := range batch {
		to.SendAsync(ctx, e.ProducerMessage, func(_ pulsargo.MessageID, _ *pulsargo.ProducerMessage, err error) { outcomes <- outcome{e, err} })
	}
	_ = to.FlushWithCtx(ctx) // the outcomes have the errors
	for range batch {
		if len(outcomes) == 0 && err != nil { // once it has rejected the batch of one key, the client forgets those of other keys
			break
		}
		select {
		case o := <-outcomes:
			*o.accepted, err = o.err == nil, cmp.Or(err, o.err)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}
