package flow

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Tracing headers that link a result to its input records.
const (
	// TraceHeader holds a record's span context (W3C Trace Context).
	TraceHeader = "traceparent"
	// LinkHeader holds the span context of an earlier input to an aggregate.
	LinkHeader = HeaderLinks
)

// HeaderLinks is the name of LinkHeader on the wire.
const HeaderLinks = "weir.link"

// MaxLinks is the number of most recent correlation IDs, and of spans, that an aggregate retains.
const MaxLinks = 16

// Linked returns an aggregate's headers after a record is added: the correlation IDs and span links of earlier inputs,
// then the record's headers. If there is nothing to link, it returns record without allocating.
func Linked(row, record []kgo.RecordHeader) []kgo.RecordHeader {
	ids, spans := countNew(row, record)
	if ids+spans == 0 {
		return record
	}
	ownIDs, ownSpans := countNew(record, nil) // several, if the record is an aggregate too
	skipIDs, skipSpans := ids+max(ownIDs, 1)-MaxLinks, spans+max(ownSpans, 1)-MaxLinks
	list := make([]kgo.RecordHeader, 0, ids+spans+len(record))
	for i := range row {
		switch h := &row[i]; {
		case isNewID(h, record):
			if skipIDs--; skipIDs < 0 {
				list = append(list, *h)
			}
		case isNewSpan(h, record):
			if skipSpans--; skipSpans < 0 {
				list = append(list, kgo.RecordHeader{Key: LinkHeader, Value: h.Value})
			}
		}
	}
	return append(list, record...)
}

// countNew counts the correlation IDs and the spans among headers that the record does not have.
func countNew(headers, record []kgo.RecordHeader) (ids, spans int) {
	for i := range headers {
		switch h := &headers[i]; {
		case isNewID(h, record):
			ids++
		case isNewSpan(h, record):
			spans++
		}
	}
	return ids, spans
}

// isNewID reports whether h is a correlation id that the record does not have.
func isNewID(h *kgo.RecordHeader, record []kgo.RecordHeader) bool {
	return h.Key == CorrelationHeader && !has(record, h.Value, CorrelationHeader, CorrelationHeader)
}

// isNewSpan reports whether h is a span, or a link to one, that the record does
// not have.
func isNewSpan(h *kgo.RecordHeader, record []kgo.RecordHeader) bool {
	return (h.Key == TraceHeader || h.Key == LinkHeader) && !has(record, h.Value, TraceHeader, LinkHeader)
}

func has(record []kgo.RecordHeader, value []byte, key, or string) bool {
	for i := range record {
		if (record[i].Key == key || record[i].Key == or) && bytes.Equal(record[i].Value, value) {
			return true
		}
	}
	return false
}

// CorrelationHeader is the header for the correlation ID, which links a record to all results derived from it.
const CorrelationHeader = "correlation-id"
