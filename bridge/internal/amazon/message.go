package amazon

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/stream"
)

// These values are a wire format: do not change them.
const (
	// KeylessGroupPrefix, followed by the partition, is the message group of records without a key.
	KeylessGroupPrefix = "weir-partition-"
	hashedGroupPrefix  = "weir-sha256-" // followed by the key's hash, the group of a key that is not a valid group ID
	tombstoneBody      = "null"         // the services reject an empty body
)

const (
	// MaxAttributes is the limit of SQS. SNS accepts more, and then discards the message for each queue with raw delivery.
	MaxAttributes    = 10
	maxAttributeName = 256
	maxGroupID       = 128
	// AttributeType is the data type of all attributes.
	AttributeType = "String"
)

// A Format makes the messages of SQS and SNS. Both use one encoding, so that a queue that subscribes to a topic receives what the
// SQS source expects.
type Format struct {
	Service string // "SQS" or "SNS"
	FIFO    bool
	Headers []string // the ones to send; nil means all

	HasFilters bool // the service applies filter policies to the attributes
}

// A Message is a message of SQS or SNS, with attributes of type A.
type Message[A any] struct {
	Body                   *string
	Attributes             map[string]A
	Group, DeduplicationID *string // nil unless the target is FIFO
}

// Convert converts a message, with the given function for its attributes. An error means that the service would reject or lose it. The
// rules are enforced here, because the services fail a whole request for some of them, and emulators ignore others.
func (f Format) Convert[A any](m mapping.Message, partition int32, attribute func(value *string) A) (e Entry[Message[A]], _ error) {
	body := string(m.Body)
	if string(stream.Headers(m.Headers).Get(mapping.TombstoneHeader)) == "true" {
		body = tombstoneBody
	}
	if err := f.checkBody(body); err != nil {
		return e, err
	}
	values := make(map[string]string, len(m.Headers)+1)
	for _, h := range m.Headers {
		if !f.sends(h.Key) {
			continue
		}
		if !isAttributeName(h.Key) {
			return e, fmt.Errorf("the header name %.40q is not a valid %s attribute name; rename it, or leave it out with %s.Headers",
				h.Key, f.Service, strings.ToLower(f.Service))
		}
		values[h.Key] = f.attributeValue(h.Value)
	}
	if f.FIFO {
		e.Group = groupID(m.Key, partition)
		e.Content.Group, e.Content.DeduplicationID = new(e.Group), new(m.ID)
	} else {
		values[mapping.MessageIDHeader] = m.ID
	}
	if len(values) > MaxAttributes {
		return e, fmt.Errorf("the message has %d attributes, including those of the bridge, but the limit is %d; choose the headers to send "+
			"with %s.Headers", len(values), MaxAttributes, strings.ToLower(f.Service))
	}
	e.Content.Body, e.Content.Attributes, e.Size = &body, make(map[string]A, len(values)), len(body)
	for name, value := range values {
		e.Content.Attributes[name] = attribute(&value)
		e.Size += len(name) + len(AttributeType) + len(value)
	}
	return e, nil
}

// attributeValue returns a key or header value as text. SNS is reported to match no filter policy if any String attribute holds JSON,
// even one that the policy does not name. So objects, arrays and all that JSON must escape are encoded. Numbers stay usable in policies.
func (f Format) attributeValue(value []byte) string {
	isStructured := bytes.ContainsAny(value, "{[") && json.Valid(value)
	if f.HasFilters && (isStructured || bytes.ContainsAny(value, `"\`)) {
		return mapping.Base64(value)
	}
	return mapping.Text(value)
}

// sends reports whether a header becomes an attribute.
func (f Format) sends(name string) bool {
	switch name {
	case mapping.EventIDHeader, mapping.KeyHeader, mapping.TimestampHeader, mapping.TombstoneHeader:
		return true
	case mapping.MessageIDHeader: // the ID of an earlier message, from which this record was ingested
		return false
	}
	return f.Headers == nil || slices.Contains(f.Headers, name)
}

// checkBody returns an error unless body consists of the characters that SQS allows, which are those of XML 1.0. SNS accepts more, but
// could not deliver it to a queue.
func (f Format) checkBody(body string) error {
	if body == "" {
		return fmt.Errorf("the value is empty, which %s does not allow", f.Service)
	}
	const remedy = "accepts only text, so use a serde such as JSON, or encode the value in Base64"
	if !utf8.ValidString(body) {
		return fmt.Errorf("the value is not UTF-8; %s %s", f.Service, remedy)
	}
	for i, r := range body {
		if r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0xFFFE || r == 0xFFFF {
			return fmt.Errorf("the value has the character %U at byte %d; %s %s", r, i, f.Service, remedy)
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

// groupID returns the FIFO message group of a record key. A group has up to 128 ASCII letters, digits and punctuation marks.
func groupID(key []byte, partition int32) string {
	switch {
	case len(key) == 0:
		return KeylessGroupPrefix + strconv.Itoa(int(partition))
	case len(key) <= maxGroupID && !slices.ContainsFunc(key, func(b byte) bool { return b <= ' ' || b > '~' }):
		return string(key)
	}
	sum := sha256.Sum256(key)
	return hashedGroupPrefix + hex.EncodeToString(sum[:])
}
