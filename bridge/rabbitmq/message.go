package rabbitmq

import (
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/stream"
)

// The record headers that correspond to AMQP properties.
const (
	contentTypeHeader     = "content-type"
	contentEncodingHeader = "content-encoding"
	correlationIDHeader   = "correlation-id"
	replyToHeader         = "amqp-reply-to"
	typeHeader            = "amqp-type"
	appIDHeader           = "amqp-app-id"
)

// directReplyTo is a reply-to value for which RabbitMQ closes the channel, unless that channel consumes the replies.
const directReplyTo = "amq.rabbitmq.reply-to"

// isRoutingHeader reports whether RabbitMQ reads a header as an array of further routing keys. It closes the channel for any other type.
func isRoutingHeader(name string) bool { return name == "CC" || name == "BCC" }

// incoming converts a delivery. Its headers are sorted by name, so that every delivery of a message gives the same order.
func incoming(d *amqp.Delivery) mapping.Message {
	headers := make([]stream.Header, 0, len(d.Headers)+2)
	for name, value := range d.Headers {
		if isRoutingHeader(name) { // renamed, so that the record can be published again without being routed by it
			name = "amqp-" + strings.ToLower(name)
		}
		headers = append(headers, stream.Header{Key: name, Value: headerValue(value)})
	}
	for _, p := range [...]struct{ name, value string }{
		{contentTypeHeader, d.ContentType}, {contentEncodingHeader, d.ContentEncoding}, {correlationIDHeader, d.CorrelationId},
		{replyToHeader, d.ReplyTo}, {typeHeader, d.Type}, {appIDHeader, d.AppId},
	} {
		if p.value == "" {
			continue
		}
		if _, isHeader := d.Headers[p.name]; !isHeader {
			headers = append(headers, stream.Header{Key: p.name, Value: []byte(p.value)})
		}
	}
	slices.SortFunc(headers, func(a, b stream.Header) int { return strings.Compare(a.Key, b.Key) })
	return mapping.Message{ID: d.MessageId, Key: []byte(d.RoutingKey), Time: d.Timestamp, Headers: headers, Body: d.Body}
}

// headerValue converts an AMQP field. Strings and byte arrays are unchanged, tables and arrays become JSON, and other values text.
func headerValue(field any) []byte {
	switch v := field.(type) {
	case nil:
		return nil
	case string:
		return []byte(v)
	case []byte:
		return v
	case time.Time:
		return v.UTC().AppendFormat(nil, time.RFC3339)
	case amqp.Decimal:
		scale := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(v.Scale)), nil)
		return []byte(new(big.Rat).SetFrac(big.NewInt(int64(v.Value)), scale).FloatString(int(v.Scale)))
	case amqp.Table, []any:
		if text, err := json.Marshal(jsonValue(v)); err == nil {
			return text
		}
	}
	return fmt.Append(nil, field)
}

// jsonValue replaces the fields that package json rejects or would write as structs, such as NaN and times after the year 9999.
func jsonValue(field any) any {
	switch v := field.(type) {
	case amqp.Table:
		object := make(map[string]any, len(v))
		for name, value := range v {
			object[name] = jsonValue(value)
		}
		return object
	case []any:
		array := make([]any, len(v))
		for i, value := range v {
			array[i] = jsonValue(value)
		}
		return array
	case time.Time:
		return string(headerValue(v))
	case amqp.Decimal, float32, float64:
		text := headerValue(v)
		if json.Valid(text) {
			return json.RawMessage(text)
		}
		return string(text)
	}
	return field
}

const (
	// fieldOverhead is the encoded size of a header without its name and value: two lengths and a type.
	fieldOverhead = 1 + 1 + 4
	// propertiesOverhead bounds the size of a content header frame without its headers.
	propertiesOverhead = 64 + 7*(1+maxShortText)
)

// publishing converts a message, and returns an upper bound of the size of its content header frame. Of several headers with one name,
// the last is kept. An error means that AMQP cannot represent the message.
func publishing(m mapping.Message) (p amqp.Publishing, frameSize int, _ error) {
	p = amqp.Publishing{DeliveryMode: amqp.Persistent, MessageId: m.ID, Body: m.Body, Headers: make(amqp.Table, len(m.Headers))}
	if m.Time.Unix() > 0 {
		p.Timestamp = m.Time
	}
	frameSize = propertiesOverhead
	for _, h := range m.Headers {
		if len(h.Key) > maxShortText || !utf8.ValidString(h.Key) {
			return p, 0, fmt.Errorf("the header name %.40q is not UTF-8 of at most %d bytes, as AMQP requires; "+
				"rename or remove the header", h.Key, maxShortText)
		}
		if isRoutingHeader(h.Key) {
			return p, 0, fmt.Errorf("RabbitMQ reserves the header name %s for routing; rename or remove the header", h.Key)
		}
		frameSize += fieldOverhead + len(h.Key) + len(h.Value)
		switch {
		case h.Value == nil:
			p.Headers[h.Key] = nil
		case utf8.Valid(h.Value):
			text := string(h.Value)
			p.Headers[h.Key] = text
			setProperty(&p, h.Key, text)
		default:
			p.Headers[h.Key] = h.Value
		}
	}
	return p, frameSize, nil
}

// setProperty copies a header to the corresponding property, if there is one and the value fits.
func setProperty(p *amqp.Publishing, name, value string) {
	if len(value) > maxShortText {
		return
	}
	switch name {
	case contentTypeHeader:
		p.ContentType = value
	case contentEncodingHeader:
		p.ContentEncoding = value
	case correlationIDHeader:
		p.CorrelationId = value
	case replyToHeader:
		if value != directReplyTo {
			p.ReplyTo = value
		}
	case typeHeader:
		p.Type = value
	case appIDHeader:
		p.AppId = value
	}
}
