package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/stream"
)

// A sourcePosition is stored in Kafka as JSON. Do not change its field names.
type sourcePosition struct {
	Stream   string    `json:"stream"`
	Created  time.Time `json:"created"`       // of the stream; a recreated stream reuses sequence numbers
	Sequence uint64    `json:"sequence"`      // every message up to this one has been read
	Time     time.Time `json:"time,omitzero"` // of that message, if it was delivered

	// Seen is the server's time when the source last opened the stream. See isSameStream.
	Seen time.Time `json:"seen,omitzero"`
}

const startAgain = "to copy the messages that the stream has now, use a new Config.ID"

// A sequenceTracker follows a consumer without acknowledgements, and makes sure that it misses no message. The server gives no sign
// of its own: a consumer whose next message was removed just continues with a later one.
type sequenceTracker struct {
	sourcePosition
	source   *source
	log      *slog.Logger
	consumer string

	delivered uint64    // the consumer sequence number of the last message
	reported  uint64    // Sequence in the last result of verifiedPosition
	skipped   uint64    // the first sequence number that was skipped since then, or 0
	warned    time.Time // of the last warning about skipped messages
}

// openAtPosition creates a temporary consumer that resumes after an encoded position, which is nil at first.
func (s *source) openAtPosition(
	ctx context.Context, handle jetstream.Stream, position []byte,
) (*sequenceTracker, *jetstream.ConsumerInfo, error) {
	info := handle.CachedInfo()
	t := &sequenceTracker{source: s, log: stream.IngestLogger(ctx)}
	if position == nil {
		t.sourcePosition = sourcePosition{Stream: s.stream, Created: info.Created.UTC(), Sequence: max(info.State.FirstSeq, 1) - 1}
	} else if err := json.Unmarshal(position, &t.sourcePosition); err != nil || t.Stream != s.stream {
		return nil, nil, stream.Permanent(fmt.Errorf("the position in Kafka, %.200q, is invalid or belongs to another source; %s",
			position, startAgain))
	}
	t.reported = t.Sequence
	if err := t.checkStream(info, t.Sequence+1); err != nil {
		return nil, nil, err
	}
	t.Seen = info.TimeStamp.UTC()
	cfg := jetstream.ConsumerConfig{
		Description: "Weir: copies the stream to Kafka topic " + s.topic, AckPolicy: jetstream.AckNonePolicy,
		DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: t.Sequence + 1,
		InactiveThreshold: capped(time.Minute, info.Config.ConsumerLimits.InactiveThreshold), MemoryStorage: true, Replicas: 1,
	}
	if !t.Time.IsZero() {
		cfg.OptStartSeq = t.Sequence // observe compares the last message that was read
	}
	s.applyFilters(&cfg)
	consumer, err := handle.CreateConsumer(ctx, cfg)
	if err != nil {
		return nil, nil, consumerCreationError(err)
	}
	t.consumer = consumer.CachedInfo().Name
	// The stream may have been recreated since info was read. From now on, that would delete the consumer.
	if info, err = handle.Info(ctx); err == nil {
		err = t.checkIdentity(info)
	}
	return t, consumer.CachedInfo(), err
}

// isSameStream reports whether info describes the stream that had a creation time, and is known to have existed at other times.
//
// A server before 2.14.6 that is not in a cluster replaces the creation time with that of its start, if the stream is updated and the
// server restarts again. A stream that was really recreated has no message from before its creation, unless it is a mirror, and its
// predecessor did not exist after that.
func isSameStream(info *jetstream.StreamInfo, created time.Time, existed ...time.Time) bool {
	if !info.Created.After(created) || created.IsZero() || info.Cluster != nil && info.Cluster.Name != "" {
		return info.Created.Equal(created)
	}
	isOlder := func(message time.Time) bool { return message.After(created) && message.Before(info.Created) }
	return slices.ContainsFunc(existed, info.Created.Before) ||
		info.Config.Mirror == nil && (isOlder(info.State.FirstTime) || isOlder(info.State.LastTime))
}

// checkIdentity returns a permanent error unless the stream still has the history that the position refers to.
func (t *sequenceTracker) checkIdentity(info *jetstream.StreamInfo) error {
	switch {
	case !isSameStream(info, t.Created, t.Seen, t.Time):
		return stream.Permanent(fmt.Errorf("the stream was recreated at %s, but the position in Kafka belongs to the one created at %s; %s",
			info.Created.UTC().Format(time.RFC3339Nano), t.Created.Format(time.RFC3339Nano), startAgain))
	case info.State.LastSeq < t.Sequence:
		return t.rolledBackError(fmt.Sprintf("it ends at sequence %d", info.State.LastSeq))
	}
	return nil
}

func (t *sequenceTracker) rolledBackError(evidence string) error {
	return stream.Permanent(fmt.Errorf("the stream has lost acknowledged messages, as after a power failure or a restore: "+
		"it was read up to sequence %d, but %s; %s", t.Sequence, evidence, startAgain))
}

// checkStream is checkIdentity, and also fails if the oldest messages were removed, including the unread one with a sequence number.
func (t *sequenceTracker) checkStream(info *jetstream.StreamInfo, unread uint64) error {
	if err := t.checkIdentity(info); err != nil || info.State.FirstSeq <= unread {
		return err
	}
	if !t.source.skipGaps {
		doubt := ""
		if len(t.source.filters) > 0 {
			doubt = " (the server cannot tell whether the removed messages matched the filter)"
		}
		return stream.Permanent(fmt.Errorf("the stream's limits or a purge removed message %d before it was read, and the stream now "+
			"starts at %d%s; to continue without the removed messages, use the option SkipGaps", unread, info.State.FirstSeq, doubt))
	}
	t.warnOfSkip(unread)
	return nil
}

func (t *sequenceTracker) warnOfSkip(sequence uint64) {
	if time.Since(t.warned) >= time.Minute {
		t.warned = time.Now()
		t.log.Warn("messages were removed from the JetStream stream before they were read; the copy continues, "+
			"and the Kafka topic lacks them", "stream", t.Stream, "first_sequence", sequence)
	}
}

// observe advances the position to a delivered message, and reports whether the message is new.
func (t *sequenceTracker) observe(meta *natsgo.MsgMetadata) (isNew bool, err error) {
	if meta.Sequence.Consumer != t.delivered+1 {
		return false, t.lostDeliveryError()
	}
	t.delivered++
	if sequence := meta.Sequence.Stream; sequence > t.Sequence {
		if sequence > t.Sequence+1 {
			t.skipTo(sequence - 1)
		}
		t.Sequence, t.Time = sequence, meta.Timestamp.UTC()
		return true, nil
	} else if sequence == t.Sequence && !t.Time.IsZero() && !t.Time.Equal(meta.Timestamp) {
		return false, t.rolledBackError("another message has that sequence number now")
	}
	return false, nil
}

// skipTo advances the position over messages that were filtered or removed. verifiedPosition finds out which.
func (t *sequenceTracker) skipTo(sequence uint64) {
	if t.skipped == 0 {
		t.skipped = t.Sequence + 1
	}
	t.Sequence, t.Time = sequence, time.Time{}
}

// catchUp moves the position of an idle consumer to the end of the stream, if no message before it is due. Without this, the position
// of a filter that rarely matches would fall behind the stream's limits, and look like a gap.
func (t *sequenceTracker) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	handle, err := t.source.js.Stream(ctx, t.Stream)
	if err != nil {
		return err
	}
	end := handle.CachedInfo().State.LastSeq
	if end <= t.Sequence {
		return nil
	}
	filters := t.source.filters
	if len(filters) == 0 {
		filters = []string{">"}
	}
	for _, filter := range filters {
		if isDue, err := t.hasUnread(ctx, filter); err != nil {
			return fmt.Errorf("cannot look for unread messages: %w", err)
		} else if isDue {
			return t.checkDeliveries(ctx)
		}
	}
	t.skipTo(end)
	return nil
}

// hasUnread reports whether a message after the position matches a filter. It asks the stream's leader. The client's GetMsg may ask a
// replica or a mirror, which can lag.
func (t *sequenceTracker) hasUnread(ctx context.Context, filter string) (bool, error) {
	request, err := json.Marshal(map[string]any{"seq": t.Sequence + 1, "next_by_subj": filter})
	if err != nil {
		return false, err
	}
	m, err := t.source.js.Conn().RequestWithContext(ctx, apiPrefix(t.source.js)+"STREAM.MSG.GET."+t.Stream, request)
	if err != nil {
		return false, err
	}
	var response struct {
		Error *jetstream.APIError `json:"error"`
	}
	if err := json.Unmarshal(m.Data, &response); err != nil || response.Error == nil {
		return true, err
	}
	if response.Error.ErrorCode == jetstream.JSErrCodeMessageNotFound {
		return false, nil
	}
	return false, response.Error
}

// checkDeliveries detects the loss of the last deliveries, which no later message would reveal.
func (t *sequenceTracker) checkDeliveries(ctx context.Context) error {
	consumer, err := t.source.js.Consumer(ctx, t.Stream, t.consumer)
	if err != nil {
		return fmt.Errorf("cannot get the state of consumer %s: %w", t.consumer, err)
	}
	if consumer.CachedInfo().Delivered.Consumer > t.delivered {
		return t.lostDeliveryError()
	}
	return nil
}

func (t *sequenceTracker) lostDeliveryError() error {
	return fmt.Errorf("delivery %d of consumer %s was lost in transit", t.delivered+1, t.consumer)
}

// verifiedPosition returns the encoded position, or nil if it has not changed. It fails if there is a gap before it.
func (t *sequenceTracker) verifiedPosition(ctx context.Context) ([]byte, error) {
	if t.Sequence == t.reported {
		return nil, nil
	}
	if t.skipped != 0 {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		handle, err := t.source.js.Stream(ctx, t.Stream)
		if err == nil {
			err = t.checkStream(handle.CachedInfo(), t.skipped)
		}
		if err != nil {
			return nil, err
		}
		if len(t.source.filters) == 0 { // deleted individually, or replaced under a limit per subject
			t.warnOfSkip(t.skipped)
		}
	}
	t.reported, t.skipped = t.Sequence, 0
	return t.encode(), nil
}

func (p sourcePosition) encode() []byte {
	text, _ := json.Marshal(p) // fails only for years after 9999, which the server's nanosecond times cannot reach
	return text
}

func (s *source) applyFilters(cfg *jetstream.ConsumerConfig) {
	if len(s.filters) == 1 {
		cfg.FilterSubject = s.filters[0] // servers before 2.10 know only this field
	} else {
		cfg.FilterSubjects = s.filters
	}
}

// consumerCreationError is permanent if the server rejects the consumer's configuration.
func consumerCreationError(err error) error {
	var response *jetstream.APIError
	isInvalid := errors.As(err, &response) && response.Code == 400 && response.ErrorCode != jetstream.JSErrCodeMaximumConsumersLimit &&
		response.ErrorCode != jetstream.JSErrCodeConsumerExists && response.ErrorCode != errCodeNoSuitablePeers
	if err = fmt.Errorf("cannot create a consumer: %w", err); isInvalid || errors.Is(err, jetstream.ErrInvalidConsumerName) {
		return stream.Permanent(err)
	}
	return err
}
