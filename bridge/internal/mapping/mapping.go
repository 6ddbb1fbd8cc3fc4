// Package mapping converts between Kafka records and the messages of other brokers. All bridges use it, so that a record that
// leaves Kafka through one of them returns unchanged. Its header names and encodings are a wire format: do not change them.
package mapping

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// Headers with a meaning to the bridges. The last three carry parts of a Kafka record that other brokers lack, and are removed on
// the way into Kafka.
const (
	EventIDHeader   = "event-id"
	KeyHeader       = "weir-key"       // the record key; absent or empty if there is none
	TimestampHeader = "weir-timestamp" // the record timestamp, in Unix milliseconds
	TombstoneHeader = "weir-tombstone" // "true" if the record value is null
)

// MessageIDHeader holds [Message.ID] where the other system has no place for it, or assigns a new ID to each copy of a message.
const MessageIDHeader = "weir-message-id"

// defaultEventID returns the event ID for headers that have none. That of a CloudEvent comes first, because readers prefer EventIDHeader
// to it, and a publisher that sends the event again gives it another message ID.
func defaultEventID(headers stream.Headers, messageID string) []byte {
	if id := headers.Get("ce_id"); len(id) > 0 {
		return id
	}
	return []byte(messageID)
}

// A Message is a broker's message in a neutral form.
type Message struct {
	ID      string          // the broker's message ID
	Key     []byte          // the record key, or the broker's closest equivalent
	Time    time.Time       // zero if the broker has no timestamp
	Headers []stream.Header // with binary values; see [Text] for brokers that accept only text
	Body    []byte
}

// Record converts a received message to a record of topic. The bridge headers take precedence over m.Key and m.Time, and an
// existing event ID over m.ID. An invalid bridge header is kept as an ordinary header. Record reuses m.Headers and m.Body.
func (m Message) Record(topic string) *kgo.Record {
	r := &kgo.Record{Topic: topic, Value: m.Body, Timestamp: m.Time, Headers: m.Headers[:0]}
	if len(m.Key) > 0 {
		r.Key = m.Key
	}
	if r.Value == nil {
		r.Value = []byte{} // an empty message must not delete a row
	}
	hasID := false
	for _, h := range m.Headers {
		if h.Key = canonicalName(h.Key); !applyBridgeHeader(r, h) && !isEmptyEventID(h) {
			hasID = hasID || h.Key == EventIDHeader
			r.Headers = append(r.Headers, h)
		}
	}
	if !hasID && m.ID != "" {
		r.Headers = append(r.Headers, stream.Header{Key: EventIDHeader, Value: defaultEventID(r.Headers, m.ID)})
	}
	if !IsValidTimestamp(r.Timestamp.UnixMilli()) {
		r.Timestamp = time.Time{} // the producer uses the current time
	}
	return r
}

func isEmptyEventID(h stream.Header) bool { return h.Key == EventIDHeader && len(h.Value) == 0 }

// applyBridgeHeader reports whether h is a valid bridge header, and if so stores its value in r.
func applyBridgeHeader(r *kgo.Record, h stream.Header) bool {
	switch h.Key {
	case KeyHeader:
		if r.Key = h.Value; len(r.Key) == 0 {
			r.Key = nil
		}
		return true
	case TimestampHeader:
		ms, err := strconv.ParseInt(string(h.Value), 10, 64)
		if err == nil && IsValidTimestamp(ms) {
			r.Timestamp = time.UnixMilli(ms)
			return true
		}
	case TombstoneHeader:
		if string(h.Value) == "true" {
			r.Value = nil
			return true
		}
	}
	return false
}

// IsValidTimestamp reports whether Kafka, and clients that compute in nanoseconds, can represent a time in milliseconds.
func IsValidTimestamp(ms int64) bool { return ms >= 0 && ms <= (1<<63-1)/int64(time.Millisecond) }

// canonicalName returns the lowercase form of the headers that Weir reads. Publishers that use HTTP header types capitalize them.
func canonicalName(name string) string {
	for _, known := range [...]string{"traceparent", "tracestate", "baggage", EventIDHeader} {
		if len(name) == len(known) && strings.EqualFold(name, known) {
			return known
		}
	}
	return name
}

// An Encoder converts records to messages.
type Encoder[K, V any] struct {
	Keys   serde.Serde[K]
	Values serde.Serde[V]

	KeepsNullKeys bool // otherwise, a null key is sent as the zero value of K
}

// Check returns a permanent error if a serde is missing.
func (e Encoder[K, V]) Check() error {
	if e.Keys == nil || e.Values == nil {
		return stream.Permanent(errors.New("the key serde or the value serde is nil; pass both to To"))
	}
	return nil
}

// Message converts a record to the message with the given ID. Its headers are those of the record, then the ID as the event ID if
// the record has none, then the bridge headers. Their values may refer to r. An error is permanent, unless the serde's is temporary.
//
// id must be the record's [stream.Log.MessageID]. The event ID cannot serve: all records derived from one event inherit it, so a
// broker would discard them as duplicates.
func (e Encoder[K, V]) Message(r stream.Record[K, V], id string) (Message, error) {
	key, err := e.Keys.Append(nil, r.Key)
	if err != nil {
		return Message{}, encodingError("key", err)
	}
	return e.MessageWithKey(r, id, key)
}

// MessageWithKey is like Message, with an encoded key in place of r.Key.
func (e Encoder[K, V]) MessageWithKey(r stream.Record[K, V], id string, key []byte) (m Message, err error) {
	m = Message{ID: id, Key: key, Time: r.Time, Headers: make([]stream.Header, 0, len(r.Headers)+3)}
	if !r.Deleted {
		if m.Body, err = e.Values.Append(nil, r.Value); err != nil {
			return m, encodingError("value", err)
		}
	}
	for _, h := range r.Headers {
		if h.Key != KeyHeader && h.Key != TimestampHeader && h.Key != TombstoneHeader && !isEmptyEventID(h) {
			m.Headers = append(m.Headers, h)
		}
	}
	if stream.Headers(m.Headers).Get(EventIDHeader) == nil {
		m.Headers = append(m.Headers, stream.Header{Key: EventIDHeader, Value: defaultEventID(m.Headers, id)})
	}
	if len(m.Key) > 0 {
		m.Headers = append(m.Headers, stream.Header{Key: KeyHeader, Value: m.Key})
	}
	if ms := r.Time.UnixMilli(); IsValidTimestamp(ms) {
		m.Headers = append(m.Headers, stream.Header{Key: TimestampHeader, Value: strconv.AppendInt(nil, ms, 10)})
	}
	if r.Deleted {
		m.Headers = append(m.Headers, stream.Header{Key: TombstoneHeader, Value: []byte("true")})
	}
	return m, nil
}

func encodingError(part string, err error) error {
	if err = fmt.Errorf("cannot encode the %s: %w", part, err); errors.As(err, new(*serde.TemporaryError)) {
		return err // an outage of the schema registry is not the record's fault
	}
	return stream.Permanent(err)
}
