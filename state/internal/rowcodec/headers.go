package state

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A headerMemo remembers the headers that were decoded last. Most rows of a store
// have the same ones, and then share them.
type headerMemo struct {
	encoded []byte
	decoded []kgo.RecordHeader
}

// headers decodes headers. Encoded ones say where they end: if those remembered
// are next, nothing but them is.
func (m *headerMemo) headers(d *decoder) []kgo.RecordHeader {
	if len(m.encoded) > 0 && bytes.HasPrefix(d.b, m.encoded) {
		d.b = d.b[len(m.encoded):]
		return m.decoded
	}
	from := d.b
	hs := d.headers()
	if d.err == nil {
		m.encoded, m.decoded = append(m.encoded[:0], from[:len(from)-len(d.b)]...), hs
	}
	return hs
}
