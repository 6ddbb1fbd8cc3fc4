package sqs

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/stream"
)

// These names and values are a wire format: do not change them.
const (
	// messageIDAttribute holds the stable ID on a standard queue, which assigns a new MessageId to each copy of a message.
	messageIDAttribute = "weir-message-id"
	traceHeader        = "x-amzn-trace-id" // the record header for the system attribute AWSTraceHeader
	keylessGroupPrefix = "weir-partition-" // followed by the partition, the message group of records without a key
	hashedGroupPrefix  = "weir-sha256-"    // followed by the key's hash, the group of a key that is not a valid group ID
	tombstoneBody      = "null"            // SQS rejects an empty body
)

// Limits of SQS.
const (
	maxAttributes    = 10
	maxAttributeName = 256
	maxGroupID       = 128
)

// systemAttributes are those that incoming reads.
var systemAttributes = []types.MessageSystemAttributeName{
	types.MessageSystemAttributeNameSentTimestamp, types.MessageSystemAttributeNameMessageGroupId,
	types.MessageSystemAttributeNameAWSTraceHeader,
}

// incoming converts a received message. Its headers are sorted by name, so that every delivery of a message gives the same order.
func incoming(received *types.Message) mapping.Message {
	m := mapping.Message{ID: text(received.MessageId), Body: []byte(text(received.Body))}
	m.Headers = make([]stream.Header, 0, len(received.MessageAttributes)+2)
	for name, a := range received.MessageAttributes {
		value := a.BinaryValue
		if a.StringValue != nil {
			value = mapping.Bytes(*a.StringValue)
		}
		m.Headers = append(m.Headers, stream.Header{Key: name, Value: value})
	}
	system := func(name types.MessageSystemAttributeName) string { return received.Attributes[string(name)] }
	if _, taken := received.MessageAttributes[traceHeader]; !taken && system(types.MessageSystemAttributeNameAWSTraceHeader) != "" {
		m.Headers = append(m.Headers, stream.Header{Key: traceHeader, Value: []byte(system(types.MessageSystemAttributeNameAWSTraceHeader))})
	}
	slices.SortFunc(m.Headers, func(a, b stream.Header) int { return strings.Compare(a.Key, b.Key) })
	if group := system(types.MessageSystemAttributeNameMessageGroupId); !strings.HasPrefix(group, keylessGroupPrefix) {
		m.Key = []byte(group)
	}
	if ms, err := strconv.ParseInt(system(types.MessageSystemAttributeNameSentTimestamp), 10, 64); err == nil {
		m.Time = time.UnixMilli(ms)
	}
	return m
}

// An entry is a message that is ready to be sent.
type entry struct {
	types.SendMessageBatchRequestEntry
	index int // in the batch of records
	size  int // as SQS counts it: the body, and the name, type and value of each attribute
}

// entry converts a message. An error means that SQS would reject it. The rules are enforced here, because SQS fails a whole request for
// some of them, and emulators ignore others.
func (s *sink) entry(m mapping.Message, partition int32) (e entry, _ error) {
	body := string(m.Body)
	if string(stream.Headers(m.Headers).Get(mapping.TombstoneHeader)) == "true" {
		body = tombstoneBody
	}
	if err := checkBody(body); err != nil {
		return e, err
	}
	e.MessageBody, e.MessageAttributes = &body, make(map[string]types.MessageAttributeValue, len(m.Headers)+1)
	stringType := "String"
	for _, h := range m.Headers {
		if !s.sends(h.Key) {
			continue
		}
		if !isAttributeName(h.Key) {
			return e, fmt.Errorf("the header name %.40q is not a valid SQS attribute name; rename it, or leave it out with sqs.Headers", h.Key)
		}
		e.MessageAttributes[h.Key] = types.MessageAttributeValue{DataType: &stringType, StringValue: new(mapping.Text(h.Value))}
	}
	if s.isFIFO() {
		e.MessageGroupId, e.MessageDeduplicationId = new(groupID(m.Key, partition)), new(m.ID)
	} else {
		e.MessageAttributes[messageIDAttribute] = types.MessageAttributeValue{DataType: &stringType, StringValue: new(m.ID)}
	}
	if n := len(e.MessageAttributes); n > maxAttributes {
		return e, fmt.Errorf("the message has %d attributes, including those of the bridge, but SQS allows %d; choose the headers to send "+
			"with sqs.Headers", n, maxAttributes)
	}
	e.size = len(body)
	for name, a := range e.MessageAttributes {
		e.size += len(name) + len(stringType) + len(*a.StringValue)
	}
	return e, nil
}

// sends reports whether a header becomes an attribute.
func (s *sink) sends(name string) bool {
	switch name {
	case mapping.EventIDHeader, mapping.KeyHeader, mapping.TimestampHeader, mapping.TombstoneHeader:
		return true
	case messageIDAttribute: // the ID of an earlier message, from which this record was ingested
		return false
	}
	return s.headers == nil || s.headers[name]
}

// checkBody returns an error unless body consists of the characters that SQS allows, which are those of XML 1.0.
func checkBody(body string) error {
	if body == "" {
		return errors.New("the value is empty, which SQS does not allow")
	}
	const remedy = "SQS accepts only text, so use a serde such as JSON, or encode the value in Base64"
	if !utf8.ValidString(body) {
		return errors.New("the value is not UTF-8; " + remedy)
	}
	for i, r := range body {
		if r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0xFFFE || r == 0xFFFF {
			return fmt.Errorf("the value has the character %U at byte %d; %s", r, i, remedy)
		}
	}
	return nil
}

func isAttributeName(name string) bool {
	lower := strings.ToLower(name)
	if name == "" || len(name) > maxAttributeName || name[0] == '.' || name[len(name)-1] == '.' || strings.Contains(name, "..") ||
		strings.HasPrefix(lower, "aws.") || strings.HasPrefix(lower, "amazon.") {
		return false
	}
	return !strings.ContainsFunc(name, func(r rune) bool {
		return !('a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '_' || r == '-' || r == '.')
	})
}

// groupID returns the FIFO message group of a record key. SQS allows up to 128 ASCII letters, digits and punctuation marks.
func groupID(key []byte, partition int32) string {
	switch {
	case len(key) == 0:
		return keylessGroupPrefix + strconv.Itoa(int(partition))
	case len(key) <= maxGroupID && !slices.ContainsFunc(key, func(b byte) bool { return b <= ' ' || b > '~' }):
		return string(key)
	}
	sum := sha256.Sum256(key)
	return hashedGroupPrefix + hex.EncodeToString(sum[:])
}
