package pulsar

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"unicode/utf16"
	"unicode/utf8"

	pulsargo "github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/stream"
)

// recordOf converts a received message to a record of topic.
func recordOf(received pulsargo.Message, id messageID, topic string) *kgo.Record {
	properties := received.Properties()
	m := mapping.Message{
		Key: []byte(cmp.Or(received.Key(), received.OrderingKey())), Body: received.Payload(), Time: received.EventTime(),
		Headers: make([]stream.Header, 0, len(properties)+1),
	}
	if m.Time.UnixMilli() == 0 { // not set
		m.Time = received.PublishTime()
	}
	if properties[mapping.EventIDHeader] == "" {
		m.ID = fmt.Sprintf("%s:%d:%d:%d", received.Topic(), id.Ledger, id.Entry, id.Index)
	}
	for name, value := range properties {
		m.Headers = append(m.Headers, stream.Header{Key: name, Value: mapping.Bytes(value)})
	}
	slices.SortFunc(m.Headers, func(a, b stream.Header) int { return cmp.Compare(a.Key, b.Key) })
	r := m.Record(topic)
	if received.IsNullValue() {
		r.Value = nil
	}
	return r
}

// messageOf converts an outgoing message. It sends weir-key and weir-timestamp only if Pulsar's own fields cannot hold the value.
func messageOf(m mapping.Message) (*pulsargo.ProducerMessage, error) {
	out := &pulsargo.ProducerMessage{Payload: m.Body, Properties: make(map[string]string, len(m.Headers))}
	if out.Payload == nil {
		out.Payload = []byte{}
	}
	for _, h := range m.Headers {
		switch {
		case !utf8.ValidString(h.Key):
			return nil, stream.Permanent(fmt.Errorf("header name %q is not UTF-8, so it cannot become a Pulsar message property; "+
				"rename or remove the header", h.Key))
		case h.Key == mapping.TombstoneHeader:
			out.Payload = nil
		case h.Key == mapping.TimestampHeader && m.Time.UnixMilli() > 0:
			out.EventTime = m.Time
		case h.Key == mapping.KeyHeader && utf8.Valid(m.Key):
			out.Key = string(m.Key)
		default:
			out.Properties[h.Key] = mapping.Text(h.Value)
		}
	}
	out.Key = cmp.Or(out.Key, out.Properties[mapping.KeyHeader])
	out.Properties[mapping.MessageIDHeader] = m.ID
	return out, nil
}

// sizeOf estimates the size of a message in a batch.
func sizeOf(key string, payload []byte, properties map[string]string) int {
	const perMessage, perProperty = 32, 8
	size := perMessage + len(key) + len(payload)
	for name, value := range properties {
		size += perProperty + len(name) + len(value)
	}
	return size
}

// javaHash is the default hash of keys in Pulsar's Java client. That of the Go client differs, although it has the same name.
func javaHash(key string) (h uint32) {
	var units [2]uint16
	for _, r := range key {
		for _, unit := range utf16.AppendRune(units[:0], r) {
			h = 31*h + uint32(unit)
		}
	}
	return h & math.MaxInt32
}
