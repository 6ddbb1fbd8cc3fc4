package operator

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
)

// A join of tables by a foreign key runs in three tasks. That of the left row
// (ForeignLeft) tells that of the row which it refers to (ForeignRight) what the
// left row is, or that it does not refer to it any more. That of the right row
// remembers who refers to it, and answers, now and whenever it changes, with what
// the two make. The third (ForeignResult) keeps the answers by left key.
//
// Answers to a row that referred to one right row and then to another come from
// two tasks, in any order. So the left task numbers what it says, and tells the
// third as well when a row refers elsewhere or has gone: an answer with a lower
// number is stale. An answer may also be quicker than that message. For a key of
// which nothing is kept the two are told apart by the highest number that the left
// task has told of: what was answered to a lower one is about a row that has gone.

// A Subscription is what a left row tells the right row that it refers to.
type Subscription[V any] struct {
	Key    []byte // of the left row, encoded
	From   int32  // the left row's task
	Number int64
	Ends   bool // the left row does not refer to the right one any more
	Left   V
}

// A reportKind is what a report says.
type reportKind byte

const (
	reportGone   reportKind = iota // there is no left row any more
	reportMoved                    // the left row refers elsewhere: an answer follows
	reportNone                     // the left row makes no result
	reportResult                   // the left row makes this result
)

// A Report is what the task that keeps results is told about a left row.
type Report[O any] struct {
	From   int32 // the left row's task
	Number int64 // of what the left row's task said
	Kind   reportKind
	Value  O
}

var errForeign = errors.New("a message of a foreign-key join is cut short")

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
	r := flow.Reader{Rest: src}
	flags := r.Byte()
	v.From, v.Number, v.Ends = int32(r.Varint()), r.Varint(), flags == 1
	v.Key = bytes.Clone(r.Bytes())
	switch {
	case r.Short || flags > 1:
		err = errForeign
	case !v.Ends:
		v.Left, err = s.Value.Decode(r.Rest)
	}
	return v, err
}

// Describe says what the serde writes.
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
	r := flow.Reader{Rest: src}
	v.Kind = reportKind(r.Byte())
	v.From, v.Number = int32(r.Varint()), r.Varint()
	switch {
	case r.Short || v.Kind > reportResult:
		err = errForeign
	case v.Kind == reportResult:
		v.Value, err = s.Value.Decode(r.Rest)
	}
	return v, err
}

// Describe says what the serde writes.
func (s ReportSerde[O]) Describe() string { return "report of " + serde.Describe(s.Value) }

// A subscriber is a left row as the right row that it refers to remembers it.
type subscriber[V any] struct {
	Subscription[V]
	time    int64 // ms
	headers []kgo.RecordHeader
}

// subscriberSerde encodes subscribers:
//
//	varint time | uvarint headers | for each: uvarint length | key | uvarint length | value | subscription
//
// A value without bytes is kept as an empty one.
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
	r := flow.Reader{Rest: src}
	v.time = r.Varint()
	for n := r.Uvarint(); n > 0 && !r.Short; n-- {
		v.headers = append(v.headers, kgo.RecordHeader{Key: string(r.Bytes()), Value: bytes.Clone(r.Bytes())})
	}
	if r.Short {
		return v, errForeign
	}
	v.Subscription, err = s.of.Decode(r.Rest)
	return v, err
}

// Describe says what the serde writes.
func (s subscriberSerde[V]) Describe() string { return "subscriber, " + s.of.Describe() }

// notForeign says which operator cannot make out a key that it has kept.
func notForeign(operator string, key []byte, err error) error {
	return fmt.Errorf("operator %s: cannot decode the key %q of a row that refers to another: %w", operator, key, err)
}
