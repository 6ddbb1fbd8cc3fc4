package operator

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/serde"
)

// A prefixedSerde expects a schema ID before each payload, which producers may send in a record header instead. The
// serdes of the registry module implement it.
type prefixedSerde interface {
	// SchemaIDHeader returns the name of the header that may hold the prefix of a key or a value.
	SchemaIDHeader(key bool) string
}

// SchemaHeaders names the record headers that may hold the schema IDs of a topic's keys and values. A name is empty if
// the serde uses no schema ID. The nil value, for topics without such serdes, leaves all records unchanged.
type SchemaHeaders struct{ key, value string }

// SchemaHeadersOf returns the schema ID headers of a topic's serdes, or nil if there are none.
func SchemaHeadersOf(key, value any) *SchemaHeaders {
	var h SchemaHeaders
	if s, ok := serde.PreparerOf(key).(prefixedSerde); ok {
		h.key = s.SchemaIDHeader(true)
	}
	if s, ok := serde.PreparerOf(value).(prefixedSerde); ok {
		h.value = s.SchemaIDHeader(false)
	}
	if h == (SchemaHeaders{}) {
		return nil
	}
	return &h
}

// Key returns the bytes that the key serde decodes: the record's key, preceded by the schema ID from its header.
func (h *SchemaHeaders) Key(rec *kgo.Record) []byte {
	if h == nil {
		return rec.Key
	}
	return prefixed(rec.Headers, h.key, rec.Key)
}

// Value returns the bytes that the value serde decodes: the record's value, preceded by the schema ID from its header.
func (h *SchemaHeaders) Value(rec *kgo.Record) []byte {
	if h == nil {
		return rec.Value
	}
	return prefixed(rec.Headers, h.value, rec.Value)
}

// prefixed prepends the last header with the given name to payload, which Confluent's deserializers also choose.
func prefixed(headers []kgo.RecordHeader, name string, payload []byte) []byte {
	if name == "" || payload == nil {
		return payload
	}
	for _, header := range slices.Backward(headers) {
		if header.Key == name {
			if len(header.Value) == 0 {
				break
			}
			return slices.Concat(header.Value, payload)
		}
	}
	return payload
}

// Remove returns headers without the schema IDs. They describe the bytes of one record, and consumers prefer them to a
// prefix, so they must not be forwarded to a record that is encoded again. Remove does not modify its argument.
func (h *SchemaHeaders) Remove(headers []kgo.RecordHeader) []kgo.RecordHeader {
	if h == nil {
		return headers
	}
	return h.remove(headers)
}

func (h *SchemaHeaders) remove(headers []kgo.RecordHeader) []kgo.RecordHeader {
	isID := func(header kgo.RecordHeader) bool {
		return header.Key != "" && (header.Key == h.key || header.Key == h.value)
	}
	if !slices.ContainsFunc(headers, isID) {
		return headers
	}
	return slices.Clip(slices.DeleteFunc(slices.Clone(headers), isID))
}
