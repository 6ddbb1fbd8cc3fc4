package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/stream"
)

// closeTimeout limits the cleanup of Close, which only spares the next instance a wait.
const closeTimeout = 2 * time.Second

// Responses to a message of a durable consumer.
const (
	ackResponse        = "+ACK"
	nakResponse        = "-NAK" // redeliver it now
	inProgressResponse = "+WPI" // restart its AckWait
)

// openDurable returns the durable consumer, which it creates if necessary. It never changes an existing one.
func (s *source) openDurable(ctx context.Context, handle jetstream.Stream) (*jetstream.ConsumerInfo, error) {
	name := cmp.Or(s.durable, "weir-"+strings.ReplaceAll(s.topic, ".", "_"))
	consumer, err := handle.Consumer(ctx, name)
	switch {
	case errors.Is(err, jetstream.ErrConsumerNotFound):
		cfg := jetstream.ConsumerConfig{
			Durable: name, Description: "Weir: copies the stream to Kafka topic " + s.topic, AckPolicy: jetstream.AckExplicitPolicy,
			MaxAckPending: capped(2*bufferMessages, handle.CachedInfo().Config.ConsumerLimits.MaxAckPending), // two full batches
		}
		s.applyFilters(&cfg)
		if consumer, err = handle.CreateConsumer(ctx, cfg); err != nil {
			return nil, consumerCreationError(err)
		}
	case errors.Is(err, jetstream.ErrNotPullConsumer), errors.Is(err, jetstream.ErrInvalidConsumerName):
		return nil, stream.Permanent(fmt.Errorf("cannot use consumer %q: %w", name, err))
	case err != nil:
		return nil, fmt.Errorf("cannot get consumer %s: %w", name, err)
	}
	if problem := s.durableProblem(consumer.CachedInfo().Config, handle.CachedInfo().Config); problem != "" {
		return nil, stream.Permanent(fmt.Errorf("consumer %s %s"+remedy.List(
			"change that setting of the consumer in NATS, or create the consumer again without it",
			"name another with the option Consumer",
		), name, problem))
	}
	return consumer.CachedInfo(), nil
}

// durableProblem describes the setting of a consumer that could lose messages, or returns "".
func (s *source) durableProblem(cfg jetstream.ConsumerConfig, of jetstream.StreamConfig) string {
	filters := cfg.FilterSubjects
	if cfg.FilterSubject != "" {
		filters = []string{cfg.FilterSubject}
	}
	switch {
	case cfg.AckPolicy != jetstream.AckExplicitPolicy:
		return "does not require an explicit acknowledgement of each message"
	case cfg.MaxDeliver > 0:
		return fmt.Sprintf("gives up on a message after %d deliveries (MaxDeliver)", cfg.MaxDeliver)
	case cfg.InactiveThreshold > 0 && of.Retention == jetstream.InterestPolicy:
		return fmt.Sprintf("is deleted after %v without a reader, and the stream then discards its messages (InactiveThreshold, of the "+
			"consumer or of the stream's ConsumerLimits)", cfg.InactiveThreshold)
	case cfg.HeadersOnly:
		return "delivers no message bodies (HeadersOnly)"
	case len(cfg.PriorityGroups) > 0:
		return "has priority groups, which the bridge does not support"
	case len(s.filters) > 0 && !slices.Equal(slices.Sorted(slices.Values(filters)), slices.Sorted(slices.Values(s.filters))):
		return fmt.Sprintf("has the filter %q, but the option Filter has %q", filters, s.filters)
	}
	return ""
}

// extendAckWait keeps the server from redelivering the messages that wait for Kafka, until ctx is done.
func (s *source) extendAckWait(ctx context.Context, buffer *prefetchBuffer, ackWait time.Duration) {
	tick := time.NewTicker(max(ackWait/3, 100*time.Millisecond))
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			if s.js.Conn().IsConnected() { // or they would fill the client's reconnect buffer
				_ = s.respond(buffer.unacknowledged(), inProgressResponse) // a failure only causes a redelivery
			}
		}
	}
}

func (s *source) respond(replies []string, response string) error {
	body := []byte(response)
	for _, reply := range replies {
		if err := s.js.Conn().Publish(reply, body); err != nil {
			return fmt.Errorf("cannot send %s for a message: %w", response, err)
		}
	}
	return nil
}
