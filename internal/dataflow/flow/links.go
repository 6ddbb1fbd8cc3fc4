package flow

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Headers by which a result tells what it was made of.
const (
	// TraceHeader is where OpenTelemetry's propagators keep the span that a record
	// belongs to (W3C Trace Context).
	TraceHeader = "traceparent"
	// LinkHeader is a span that went into an aggregate before the last one did.
	LinkHeader = HeaderLinks
)

// HeaderLinks is the name of LinkHeader on the wire.
const HeaderLinks = "weir.link"

// MaxLinks is how many correlation ids, and how many spans, an aggregate
// remembers: those of the last records.
const MaxLinks = 16

// Linked are the headers of an aggregate after another record went into it: the
// record's own, and before them the correlation ids and spans of those that went
// in earlier. Without any, they are the record's, and nothing is allocated.
func Linked(row, record []kgo.RecordHeader) []kgo.RecordHeader {
	ids, spans := 0, 0
	for i := range row {
		switch h := &row[i]; {
		case isNewID(h, record):
			ids++
		case isNewSpan(h, record):
			spans++
		}
	}
	if ids+spans == 0 {
		return record
	}
	skipIDs, skipSpans := ids-(MaxLinks-1), spans-(MaxLinks-1)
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
