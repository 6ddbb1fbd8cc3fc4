package rowcodec

import (
	"bytes"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/varint"
)

// A HeaderCache holds the most recently decoded headers. Most rows of a store have identical headers and can share one
// slice.
type HeaderCache struct {
	encoded []byte
	decoded []kgo.RecordHeader
}

// Decode reads headers from d. Encoded headers are self-delimiting, so a prefix match with the cached bytes is an exact
// match.
func (m *HeaderCache) Decode(d *Decoder) []kgo.RecordHeader {
	if len(m.encoded) > 0 && bytes.HasPrefix(d.Rest, m.encoded) {
		d.Rest = d.Rest[len(m.encoded):]
		return m.decoded
	}
	from := d.Rest
	hs := d.Headers()
	if d.Err == nil {
		m.encoded, m.decoded = append(m.encoded[:0], from[:len(from)-len(d.Rest)]...), hs
	}
	return hs
}

// Headers reads record headers. The result does not alias the input.
func (d *Decoder) Headers() []kgo.RecordHeader {
	n := d.Uvarint()
	if n > uint64(len(d.Rest)/2) { // each header needs at least two bytes
		d.Fail(varint.ErrMalformed)
		return nil
	}
	hs := make([]kgo.RecordHeader, 0, n)
	for range n {
		h := kgo.RecordHeader{Key: string(d.Bytes())}
		if l := d.Varint(); l >= 0 {
			h.Value = append([]byte{}, d.Take(uint64(l))...)
		}
		hs = append(hs, h)
	}
	return hs
}

// HeaderLen returns the length to encode for a header value: -1 for nil.
func HeaderLen(v []byte) int {
	if v == nil {
		return -1
	}
	return len(v)
}

// SkipHeaders skips record headers without allocating.
func (d *Decoder) SkipHeaders() {
	for n := d.Uvarint(); n > 0 && d.Err == nil; n-- {
		d.Bytes()
		d.Take(uint64(max(d.Varint(), 0)))
	}
}

// AppendHeaders appends the encoding of record headers to dst.
func AppendHeaders(dst []byte, headers []kgo.RecordHeader) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(headers)))
	for _, h := range headers {
		dst = binary.AppendUvarint(dst, uint64(len(h.Key)))
		dst = append(dst, h.Key...)
		dst = binary.AppendVarint(dst, int64(HeaderLen(h.Value)))
		dst = append(dst, h.Value...)
	}
	return dst
}
