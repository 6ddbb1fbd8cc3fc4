package store

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/store/rowcodec"
)

// A timer stores the tracing headers of the call that set it. They follow the timer's other fields, because the place
// of a row's own headers holds the deadline.

// maxTimerHeaders leaves room for all correlation IDs of an aggregate, and its trace context. The last ones are kept.
const maxTimerHeaders = 18

// UseHeaders gives the store a pointer to the Kafka headers of the record being processed. When a processor sets a
// timer, the tracing headers in *current are saved with the timer.
func (s *Pieces) UseHeaders(current *[]kgo.RecordHeader) { s.callHeaders = current }

// encodeTimerHeaders encodes the tracing headers among all as a row's headers are encoded; empty if there are none.
func encodeTimerHeaders(all []kgo.RecordHeader) string {
	kept := make([]int, 0, maxTimerHeaders)
	for i, h := range all {
		if h.Key == "correlation-id" || h.Key == "traceparent" || h.Key == "tracestate" {
			kept = append(kept, i)
		}
	}
	if len(kept) == 0 {
		return ""
	}
	kept = kept[max(0, len(kept)-maxTimerHeaders):]
	b := binary.AppendUvarint(make([]byte, 0, 192), uint64(len(kept)))
	for _, i := range kept {
		h := all[i]
		b = append(binary.AppendUvarint(b, uint64(len(h.Key))), h.Key...)
		b = append(binary.AppendVarint(b, int64(rowcodec.HeaderLen(h.Value))), h.Value...)
	}
	return string(b)
}

func decodeTimerHeaders(encoded string) ([]kgo.RecordHeader, error) {
	if encoded == "" {
		return nil, nil
	}
	d := rowcodec.Decoder{Rest: []byte(encoded)}
	headers := d.Headers()
	return headers, d.Err
}
