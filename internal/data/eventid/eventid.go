// Package eventid derives the IDs of the events that another event causes.
package eventid

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strconv"
	"uuid"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The headers that identify an event, with Weir's names and with those of CloudEvents.
const (
	IDHeader, CloudIDHeader         = "event-id", "ce_id"
	SourceHeader, CloudSourceHeader = "event-source", "ce_source"
	TenantHeader, CloudTenantHeader = "tenant", "ce_tenant"
)

var identifying = []string{IDHeader, CloudIDHeader, SourceHeader, CloudSourceHeader, TenantHeader, CloudTenantHeader}

// Unspecified stands in for an empty source or type, which CloudEvents does not allow.
const Unspecified = "urn:weir:unspecified"

// Child returns the ID of the nth child of type typ.
func Child(source, tenant, id, typ string, n int) string {
	// This encoding is a contract. The lengths keep ("ab", "c") and ("a", "bc") apart.
	name := make([]byte, 0, 192)
	for _, part := range [...]string{source, tenant, id, typ} {
		name = append(binary.BigEndian.AppendUint64(name, uint64(len(part))), part...)
	}
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(name, uint64(n)))
	child := uuid.UUID(sum[:16])
	child[6], child[8] = child[6]&0x0f|0x80, child[8]&0x3f|0x80 // version 8 and the variant of RFC 9562
	return child.String()
}

// Of returns the event ID in headers, or nil.
func Of(headers []kgo.RecordHeader) []byte { return value(headers, IDHeader, CloudIDHeader) }

// ForOutput returns a copy of headers, which must have an event ID, with that of the nth of several outputs. operator is the name that the
// user has given to their maker, if any.
func ForOutput(headers []kgo.RecordHeader, operator string, n int) []kgo.RecordHeader {
	id := []byte(childOf(headers, operator, n))
	headers = slices.Clone(headers)
	for i, h := range headers {
		if h.Key == IDHeader || h.Key == CloudIDHeader {
			headers[i].Value = id
		}
	}
	return headers
}

// ForPair returns a copy of left, which must have an event ID, with that of a join's result. A right record without an event ID is
// identified by its event time and encoded value.
func ForPair(left []kgo.RecordHeader, join string, right []kgo.RecordHeader, rightMs int64, rightValue []byte) []kgo.RecordHeader {
	if Of(right) != nil {
		return ForOutput(left, childOf(right, join, 0), 0)
	}
	return ForOutput(left, Child("", strconv.FormatInt(rightMs, 10), string(rightValue), join, 1), 0)
}

// Only returns the headers that identify an event, or nil if it has no ID.
func Only(headers []kgo.RecordHeader) []kgo.RecordHeader {
	if Of(headers) == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(headers), func(h kgo.RecordHeader) bool { return !slices.Contains(identifying, h.Key) })
}

func childOf(headers []kgo.RecordHeader, typ string, n int) string {
	source := string(value(headers, SourceHeader, CloudSourceHeader))
	if source == Unspecified {
		source = ""
	}
	return Child(source, string(value(headers, TenantHeader, CloudTenantHeader)), string(Of(headers)), typ, n)
}

// value returns the last header with a name or, if that is empty, the last one with the fallback.
func value(headers []kgo.RecordHeader, name, fallback string) []byte {
	var own, other []byte
	for _, h := range headers {
		switch h.Key {
		case name:
			own = h.Value
		case fallback:
			other = h.Value
		}
	}
	switch {
	case len(own) > 0:
		return own
	case len(other) > 0:
		return other
	}
	return nil
}
