package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/bridge/internal/outgoing"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const (
	maxConnections = 8 // per sink; each serves one partition at a time
	// maxUnconfirmed is the number of messages published before waiting for confirms. The buffer of returned messages must hold as
	// many, because the client discards a return that it cannot hand over.
	maxUnconfirmed = 5000
)

// To returns a target for [stream.Stream.Into] that publishes committed records to an exchange, at least once. Messages are persistent
// and mandatory, and count as delivered only when RabbitMQ has confirmed them. The routing key is the record key, unless [RoutingKey]
// gives another. The message ID is the same whenever a record is repeated, so consumers can drop duplicates by it.
//
// A message that is unroutable, too large, or not representable in AMQP follows the stream's error policy. One that a full queue
// rejects is retried. The first copies of the messages of one task, and so of one key, reach a queue in order, except that later
// messages can overtake one that was unroutable or rejected by a full queue.
//
// The target opens up to eight connections, and closes each after 30 s without use.
func To[K, V any](dial Dialer, exchange string, keys serde.Serde[K], values serde.Serde[V], opts ...ToOption) stream.Database[K, V] {
	s := &sink{exchange: exchange, links: newPool(dial, maxConnections, enableConfirms)}
	for _, opt := range opts {
		opt(&s.toSettings)
	}
	return outgoing.Database(s, mapping.Encoder[K, V]{Keys: keys, Values: values})
}

// A ToOption is an option for [To].
type ToOption func(*toSettings)

type toSettings struct {
	routingKey func(key []byte, h stream.Headers) string
}

// RoutingKey makes [To] compute each message's routing key from the encoded record key and the headers. It is required for the default
// exchange, "", where the routing key is the name of the queue.
func RoutingKey(f func(key []byte, h stream.Headers) string) ToOption {
	return func(s *toSettings) { s.routingKey = f }
}

// sink implements outgoing.Broker.
type sink struct {
	toSettings
	exchange string
	links    *pool
}

func enableConfirms(l *link) error {
	l.returns = l.channel.NotifyReturn(make(chan amqp.Return, maxUnconfirmed))
	if err := l.channel.Confirm(false); err != nil {
		return fmt.Errorf("cannot enable publisher confirms on RabbitMQ: %w", err)
	}
	return nil
}

func (s *sink) Check(ctx context.Context) error {
	switch {
	case len(s.exchange) > maxShortText:
		return stream.Permanent(fmt.Errorf("invalid RabbitMQ exchange name %q: it is longer than %d bytes", s.exchange, maxShortText))
	case s.exchange == "" && s.routingKey == nil:
		return stream.Permanent(errors.New("RabbitMQ's default exchange routes by queue name; name the queue with rabbitmq.RoutingKey"))
	}
	return s.links.use(ctx, func(l *link) error {
		if s.exchange == "" {
			return nil
		}
		err := l.channel.ExchangeDeclarePassive(s.exchange, amqp.ExchangeDirect, false, false, false, false, nil)
		switch {
		case hasCode(err, amqp.NotFound):
			return stream.Permanent(fmt.Errorf("RabbitMQ exchange %s does not exist; declare it and bind a queue to it: %w", s.exchange, err))
		case err != nil && !hasCode(err, amqp.AccessRefused): // a user may be allowed to publish but not to declare
			return fmt.Errorf("cannot look up RabbitMQ exchange %s: %w", s.exchange, err)
		}
		return nil
	})
}

// An envelope is a message that is ready to be published.
type envelope struct {
	amqp.Publishing
	routingKey string
}

func (s *sink) Send(ctx context.Context, _ int32, messages []mapping.Message) ([]bool, error) {
	envelopes, largestFrame, err := s.prepare(messages)
	if err != nil {
		return nil, stream.Permanent(err)
	}
	result := make(chan []bool, 1) // a channel, because the function may outlive this call
	err = s.links.use(ctx, func(l *link) error {
		accepted := make([]bool, len(envelopes))
		defer func() { result <- accepted }()
		if limit := l.conn.Config.FrameSize; limit > 0 && largestFrame > limit { // the server would close the connection
			return stream.Permanent(fmt.Errorf("a record cannot be sent, because its key and headers need an AMQP frame of up to %d "+
				"bytes, but the connection's frame_max is %d; shorten the key, or remove large headers with SetHeaders before Into",
				largestFrame, limit))
		}
		for from := 0; from < len(envelopes); from += maxUnconfirmed {
			to := min(from+maxUnconfirmed, len(envelopes))
			if err := s.publish(l, envelopes[from:to], accepted[from:to]); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		err = fmt.Errorf("cannot publish to RabbitMQ exchange %q: %w", s.exchange, err)
	}
	select {
	case accepted := <-result:
		return accepted, err
	default: // no message is at fault, even if the dialer's error is permanent
		return nil, errors.New(err.Error())
	}
}

// prepare converts all messages before any is published, so that none overtakes an invalid one.
func (s *sink) prepare(messages []mapping.Message) (envelopes []envelope, largestFrame int, _ error) {
	envelopes = make([]envelope, len(messages))
	for i, m := range messages {
		p, frameSize, err := publishing(m)
		if err != nil {
			return nil, 0, err
		}
		var key string
		switch {
		case s.routingKey != nil:
			key = s.routingKey(m.Key, m.Headers)
		case len(m.Key) > 0:
			key = mapping.Text(m.Key)
		}
		if len(key) > maxShortText || !utf8.ValidString(key) {
			return nil, 0, fmt.Errorf("the routing key of %d bytes is not UTF-8 of at most %d bytes, as AMQP requires; choose another with "+
				"rabbitmq.RoutingKey", len(key), maxShortText)
		}
		envelopes[i], largestFrame = envelope{p, key}, max(largestFrame, frameSize)
	}
	return envelopes, largestFrame, nil
}

// publish sends the messages, waits for all confirms, and marks those that a queue has stored.
func (s *sink) publish(l *link, envelopes []envelope, accepted []bool) error {
	confirms := make([]*amqp.DeferredConfirmation, 0, len(envelopes))
	var err error
	for i := 0; i < len(envelopes) && err == nil; i++ {
		var confirm *amqp.DeferredConfirmation
		confirm, err = l.channel.PublishWithDeferredConfirm(s.exchange, envelopes[i].routingKey, true, false, envelopes[i].Publishing)
		if err == nil {
			confirms = append(confirms, confirm)
		}
	}
	if err != nil && !l.channel.IsClosed() {
		l.abort() // a frame may be half written
	}
	for i, confirm := range confirms {
		accepted[i] = confirm.Wait() // false also if the channel was closed
	}
	nacked := slices.Contains(accepted, false)
	unroutable := unmarkReturned(l, envelopes, accepted)
	switch {
	case err != nil || nacked && l.channel.IsClosed():
		if err = l.cause(errors.Join(amqp.ErrClosed, err)); hasCode(err, amqp.PreconditionFailed) { // too large
			return stream.Permanent(err)
		}
		return err
	case nacked:
		return errors.New("a queue did not accept a message (basic.nack); it may be full or unavailable")
	}
	return unroutable
}

// unmarkReturned clears the marks of unroutable messages, and returns a permanent error if there are any. RabbitMQ confirms these
// too, but returns them first, so every confirmed one is already in the buffer.
func unmarkReturned(l *link, envelopes []envelope, accepted []bool) (err error) {
	if len(l.returns) == 0 {
		return nil
	}
	returned := map[string]bool{}
	for range len(l.returns) {
		r := <-l.returns
		if returned[r.MessageId] = true; err == nil {
			err = stream.Permanent(fmt.Errorf("the message with routing key %q is unroutable (%s); bind a queue, or give the exchange an "+
				"alternate exchange", r.RoutingKey, r.ReplyText))
		}
	}
	for i := range envelopes {
		accepted[i] = accepted[i] && !returned[envelopes[i].MessageId]
	}
	return err
}
