package operator

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/varint"
	"github.com/weirstream/weir/serde"
)

// A foreign-key join runs in three tasks. ForeignLeft subscribes each left row to the right row that it references, and
// unsubscribes it when the reference changes. ForeignRight stores the subscriptions and responds with the join result,
// at once and whenever the right row changes. ForeignResult stores the responses by left key.
//
// When a foreign key changes, responses come from two tasks in any order. ForeignLeft therefore gives its messages
// sequence numbers, and also notifies ForeignResult directly of a changed foreign key or a deletion. A response with a
// lower number is stale. A response can also overtake that notification. For a key with no stored row, ForeignResult
// compares against the highest number received from the left task: a response that does not exceed it belongs to a
// deleted row.

// A Subscription subscribes a left row to the right row that it references, or unsubscribes it.
type Subscription[V any] struct {
	Key    []byte // encoded key of the left row
	From   int32  // the left row's task
	Number int64
	Ends   bool // unsubscribe
	Left   V
}

// A reportKind is the type of a Report.
type reportKind byte

const (
	reportGone   reportKind = iota // the left row was deleted
	reportMoved                    // the foreign key changed; a response will follow
	reportNone                     // the left row has no join result
	reportResult                   // Value is the left row's join result
)

// A Report is a message to ForeignResult about one left row.
type Report[O any] struct {
	From   int32 // the left row's task
	Number int64 // sequence number assigned by the left task
	Kind   reportKind
	Value  O
}

var errForeignTruncated = errors.New("truncated or corrupt foreign-key join message")

// SubscriptionSerde encodes subscriptions:
//
//	flags | varint task | varint number | uvarint length | key | [value]
type SubscriptionSerde[V any] struct{ Value serde.Serde[V] }

// Append implements serde.Serde.
func (s SubscriptionSerde[V]) Append(dst []byte, v Subscription[V]) ([]byte, error) {
	flags := byte(0)
	if v.Ends {
		flags = 1
	}
	dst = append(dst, flags)
	dst = binary.AppendVarint(binary.AppendVarint(dst, int64(v.From)), v.Number)
	dst = append(binary.AppendUvarint(dst, uint64(len(v.Key))), v.Key...)
	if v.Ends {
		return dst, nil
	}
	return s.Value.Append(dst, v.Left)
}

// Decode implements serde.Serde.
func (s SubscriptionSerde[V]) Decode(src []byte) (v Subscription[V], err error) {
	r := varint.Reader{Rest: src}
	flags := r.Byte()
	v.From, v.Number, v.Ends = int32(r.Varint()), r.Varint(), flags == 1
	v.Key = bytes.Clone(r.Bytes())
	switch {
	case r.Err != nil || flags > 1:
		err = errForeignTruncated
	case !v.Ends:
		v.Left, err = s.Value.Decode(r.Rest)
	}
	return v, err
}

// Describe returns the name of the encoding, which is stored for compatibility checks.
func (s SubscriptionSerde[V]) Describe() string { return "subscription of " + serde.Describe(s.Value) }

// ReportSerde encodes reports: kind | varint task | varint number | [value].
type ReportSerde[O any] struct{ Value serde.Serde[O] }

// Append implements serde.Serde.
func (s ReportSerde[O]) Append(dst []byte, v Report[O]) ([]byte, error) {
	dst = binary.AppendVarint(binary.AppendVarint(append(dst, byte(v.Kind)), int64(v.From)), v.Number)
	if v.Kind != reportResult {
		return dst, nil
	}
	return s.Value.Append(dst, v.Value)
}

// Decode implements serde.Serde.
func (s ReportSerde[O]) Decode(src []byte) (v Report[O], err error) {
	r := varint.Reader{Rest: src}
	v.Kind = reportKind(r.Byte())
	v.From, v.Number = int32(r.Varint()), r.Varint()
	switch {
	case r.Err != nil || v.Kind > reportResult:
		err = errForeignTruncated
	case v.Kind == reportResult:
		v.Value, err = s.Value.Decode(r.Rest)
	}
	return v, err
}

// Describe returns the name of the encoding, which is stored for compatibility checks.
func (s ReportSerde[O]) Describe() string { return "report of " + serde.Describe(s.Value) }

// A subscriber is a Subscription as ForeignRight stores it.
type subscriber[V any] struct {
	Subscription[V]
	time    int64 // ms
	headers []kgo.RecordHeader
}

// subscriberSerde encodes subscribers:
//
//	varint time | uvarint headers | for each: uvarint length | key | uvarint length | value | subscription
//
// A null header value is stored as an empty one.
type subscriberSerde[V any] struct{ of SubscriptionSerde[V] }

// Append implements serde.Serde.
func (s subscriberSerde[V]) Append(dst []byte, v subscriber[V]) ([]byte, error) {
	dst = binary.AppendUvarint(binary.AppendVarint(dst, v.time), uint64(len(v.headers)))
	for _, h := range v.headers {
		dst = append(binary.AppendUvarint(dst, uint64(len(h.Key))), h.Key...)
		dst = append(binary.AppendUvarint(dst, uint64(len(h.Value))), h.Value...)
	}
	return s.of.Append(dst, v.Subscription)
}

// Decode implements serde.Serde.
func (s subscriberSerde[V]) Decode(src []byte) (v subscriber[V], err error) {
	r := varint.Reader{Rest: src}
	v.time = r.Varint()
	for n := r.Uvarint(); n > 0 && r.Err == nil; n-- {
		v.headers = append(v.headers, kgo.RecordHeader{Key: string(r.Bytes()), Value: bytes.Clone(r.Bytes())})
	}
	if r.Err != nil {
		return v, errForeignTruncated
	}
	v.Subscription, err = s.of.Decode(r.Rest)
	return v, err
}

// Describe returns the name of the encoding, which is stored for compatibility checks.
func (s subscriberSerde[V]) Describe() string { return "subscriber, " + s.of.Describe() }

// leftKeyError returns the error for a stored left key that cannot be decoded.
func leftKeyError(operator string, key []byte, err error) error {
	return fmt.Errorf("operator %s: cannot decode left key %q of a foreign-key join: %w; "+
		"deploy a version whose key serde for the left table decodes it", operator, key, err)
}
