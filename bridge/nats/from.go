package nats

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/stream"
)

// From returns a source for [stream.Ingest] that copies the JetStream stream with the given name to a Kafka topic, starting with its
// oldest message. The record key is the subject, unless the message has a weir-key header or [Key] is used.
//
// With limits retention, each message is copied exactly once and in order per key, because the stream's creation time and the last
// sequence number are committed with the records. Ingest stops with an error if the stream was recreated or lost acknowledged
// messages, or if its limits or a purge removed messages before they were read; see [SkipGaps].
//
// With work queue or interest retention, messages are read through a durable consumer (see [Consumer]) and acknowledged after Kafka
// has committed them. Each is copied at least once, and redelivered messages are out of order. Every copy has the same event-id header.
func From(js jetstream.JetStream, streamName, topic string, opts ...FromOption) stream.Source {
	s := &source{js: js, stream: streamName, topic: topic}
	for _, opt := range opts {
		opt(&s.fromSettings)
	}
	return s
}

// FromOption is an option of [From].
type FromOption func(*fromSettings)

type fromSettings struct {
	filters  []string
	key      func(*natsgo.Msg) []byte
	durable  string
	skipGaps bool
}

// Filter copies only the messages whose subject matches one of the given subjects, which may have wildcards. A changed filter applies
// to the messages that have not been read yet.
func Filter(subjects ...string) FromOption {
	return func(s *fromSettings) { s.filters = slices.Concat(s.filters, subjects) }
}

// Key sets the function that returns the record key of a message without a weir-key header. It must not acknowledge or modify the
// message. If it panics, the message follows the error policy.
func Key(f func(*natsgo.Msg) []byte) FromOption { return func(s *fromSettings) { s.key = f } }

// Consumer names the durable consumer for a stream with work queue or interest retention. The default is "weir-" and the topic, with
// underscores for dots. The consumer is created if it does not exist. A stream with limits retention needs none.
func Consumer(name string) FromOption { return func(s *fromSettings) { s.durable = name } }

// SkipGaps makes the source log a warning and continue when the oldest messages of a stream were removed before it read them. Use it
// for streams in which newer messages replace older ones, such as those with a limit per subject.
func SkipGaps() FromOption { return func(s *fromSettings) { s.skipGaps = true } }

// A source implements stream.Source. Lag is the only method that another goroutine calls.
type source struct {
	fromSettings
	js      jetstream.JetStream
	stream  string
	topic   string
	session atomic.Pointer[session] // nil while the source is closed
}

// A session is the time between Open and Close. Its goroutines read ahead into the buffer.
type session struct {
	consumer string
	tracker  *sequenceTracker // nil with a durable consumer
	idPrefix string           // identifies the stream in event IDs
	buffer   *prefetchBuffer
	stop     context.CancelFunc
	running  sync.WaitGroup
}

// Open implements stream.Source.
func (s *source) Open(ctx context.Context, position []byte) error {
	if err := s.open(ctx, position); err != nil {
		return s.describe(err)
	}
	return nil
}

func (s *source) open(ctx context.Context, position []byte) error {
	if err := s.checkSettings(); err != nil {
		return stream.Permanent(err)
	}
	if err := checkConnection(s.js); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	handle, err := s.js.Stream(ctx, s.stream)
	if errors.Is(err, jetstream.ErrInvalidStreamName) || errors.Is(err, jetstream.ErrStreamNotFound) && position == nil {
		return stream.Permanent(fmt.Errorf("%w"+remedy.List(
			"create the stream",
			"correct its name",
		), err))
	} else if err != nil {
		return err
	}
	info := handle.CachedInfo()
	s.warnOfSurprises(stream.IngestLogger(ctx), info.Config)
	ss, created := &session{buffer: newPrefetchBuffer()}, info.Created
	var consumer *jetstream.ConsumerInfo
	if info.Config.Retention == jetstream.LimitsPolicy {
		ss.tracker, consumer, err = s.openAtPosition(ctx, handle, position)
	} else {
		consumer, err = s.openDurable(ctx, handle)
	}
	if err != nil {
		return err
	}
	if ss.tracker != nil {
		created = ss.tracker.Created
		ss.buffer.add(batch{position: ss.tracker.encode()}) // stores Seen, and lets a gap before the first message be detected
	}
	ss.consumer, ss.idPrefix = consumer.Name, s.stream+"-"+strconv.FormatInt(created.UnixNano(), 36)+"-"
	life, stop := context.WithCancel(context.Background())
	ss.stop = stop
	ss.running.Go(func() { ss.buffer.fail(s.prefetch(life, ss, consumer.Config)) })
	if ss.tracker == nil {
		ss.running.Go(func() { s.extendAckWait(life, ss.buffer, consumer.Config.AckWait) })
	}
	s.session.Store(ss)
	return nil
}

func (s *source) checkSettings() error {
	if s.stream == "" || s.topic == "" {
		return errors.New("the stream name and the Kafka topic must not be empty")
	}
	for _, filter := range s.filters {
		if err := checkSubject(filter, true); err != nil {
			return fmt.Errorf("invalid filter: %w", err)
		}
	}
	return nil
}

// warnOfSurprises logs the settings under which messages can fail to arrive without an error.
func (s *source) warnOfSurprises(log *slog.Logger, cfg jetstream.StreamConfig) {
	if cfg.MaxMsgsPerSubject > 0 && !cfg.DiscardNewPerSubject {
		log.Warn("the JetStream stream has a limit per subject; messages that are replaced before they are read are not copied, "+
			"so the Kafka topic can lack them; if you need every message, remove the stream's MaxMsgsPerSubject",
			"stream", s.stream, "max_msgs_per_subject", cfg.MaxMsgsPerSubject)
	}
	if cfg.Mirror != nil || len(cfg.Sources) > 0 || cfg.SubjectTransform != nil {
		return // it stores other subjects than it lists
	}
	for _, filter := range s.filters {
		if !slices.ContainsFunc(cfg.Subjects, func(subject string) bool { return overlaps(subject, filter) }) {
			log.Warn("the filter matches no subject of the JetStream stream, so it selects no new messages; "+
				"correct the option Filter or the stream's subjects", "stream", s.stream, "filter", filter, "subjects", cfg.Subjects)
		}
	}
}

// Next implements stream.Source.
func (s *source) Next(ctx context.Context) ([]*kgo.Record, []byte, error) {
	b, err := s.session.Load().buffer.take(ctx)
	if err != nil {
		return nil, nil, s.describe(err)
	}
	return b.records, b.position, nil
}

// Ack implements stream.Source. It does not wait for the server: a lost acknowledgement only causes a redelivery.
func (s *source) Ack(context.Context) error {
	if err := s.respond(s.session.Load().buffer.release(), ackResponse); err != nil {
		return s.describe(err)
	}
	return nil
}

// Close implements stream.Source.
func (s *source) Close() error {
	ss := s.session.Swap(nil)
	if ss == nil {
		return nil
	}
	ss.stop()
	ss.running.Wait()
	if !s.js.Conn().IsConnected() {
		return nil // the server redelivers unacknowledged messages, and removes inactive consumers
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if ss.tracker == nil {
		return errors.Join(s.respond(ss.buffer.unacknowledged(), nakResponse), s.js.Conn().FlushWithContext(ctx))
	}
	err := s.js.DeleteConsumer(ctx, s.stream, ss.consumer)
	if errors.Is(err, jetstream.ErrConsumerNotFound) || errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil
	}
	return err
}

// Lag implements stream.LagReporter. Only the active instance knows the lag.
func (s *source) Lag(ctx context.Context) (stream.SourceLag, error) {
	lag := stream.SourceLag{Messages: -1, Bytes: -1, RetainedBytes: -1, Oldest: -1}
	ss := s.session.Load()
	if ss == nil {
		return lag, nil
	}
	consumer, err := s.js.Consumer(ctx, s.stream, ss.consumer)
	if err != nil {
		return lag, s.describe(err)
	}
	info := consumer.CachedInfo()
	lag.Messages = int64(info.NumPending) + int64(max(info.NumAckPending, ss.buffer.uncommitted()))
	return lag, nil
}

func (s *source) describe(err error) error {
	return fmt.Errorf("cannot read JetStream stream %s: %w", s.stream, err)
}

// record converts a stored message.
func (s *source) record(m *natsgo.Msg, meta *natsgo.MsgMetadata, idPrefix string) *kgo.Record {
	message := mapping.Message{ID: m.Header.Get(jetstream.MsgIDHeader), Time: meta.Timestamp, Headers: kafkaHeaders(m.Header), Body: m.Data}
	if message.ID == "" && m.Header.Get(mapping.EventIDHeader) == "" {
		message.ID = idPrefix + strconv.FormatUint(meta.Sequence.Stream, 10)
	}
	var err error
	if m.Header[mapping.KeyHeader] == nil {
		message.Key, err = s.keyOf(m)
	}
	if err != nil {
		return stream.Rejected(message.Record(s.topic), err)
	}
	return message.Record(s.topic)
}

func (s *source) keyOf(m *natsgo.Msg) (key []byte, err error) {
	if s.key == nil {
		return []byte(m.Subject), nil
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the Key function panicked on a message with subject %s: %v", m.Subject, p)
		}
	}()
	return slices.Clone(s.key(m)), nil
}
