package serde

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/weirstream/weir/window"
)

// Windowed returns a serde for windowed keys with any window size, compatible with Kafka Streams'
// SessionWindowedSerializer. The encoding is the key, the window's last millisecond and its first millisecond, with
// each timestamp as eight big-endian bytes. The serde converts between Kafka's inclusive end and the exclusive end of a
// [window.Span]. Append rejects empty windows.
func Windowed[K any](key Serde[K]) Serde[window.Key[K]] { return &windowed[K]{key: key} }

type windowed[K any] struct{ key Serde[K] }

func (s *windowed[K]) Append(dst []byte, v window.Key[K]) ([]byte, error) {
	first, end := v.Span.StartMs(), v.Span.EndMs()
	if end <= first {
		return dst, fmt.Errorf("serde: cannot encode a windowed key that the job holds, because it has the empty window [%d, %d) ms; "+
			"correct the code that built the window.Key, so that its Span ends after it starts", first, end)
	}
	out, err := s.key.Append(dst, v.Key)
	if err != nil {
		return dst, fmt.Errorf("serde: cannot encode the inner key of a windowed key: %w", err)
	}
	out = binary.BigEndian.AppendUint64(out, uint64(end-1))
	return binary.BigEndian.AppendUint64(out, uint64(first)), nil
}

func (s *windowed[K]) Decode(src []byte) (window.Key[K], error) {
	n := len(src) - 16
	if n < 0 {
		return window.Key[K]{}, fmt.Errorf("serde: cannot decode the input: a windowed key of %d bytes is too short "+
			"for its 16-byte window suffix; check that the keys were written with this serde", len(src))
	}
	key, err := s.key.Decode(src[:n:n])
	if err != nil {
		return window.Key[K]{}, fmt.Errorf("serde: cannot decode the inner key of a windowed key (%d of %d bytes): %w", n, len(src), err)
	}
	last := int64(binary.BigEndian.Uint64(src[n:]))
	first := int64(binary.BigEndian.Uint64(src[n+8:]))
	if last < first || last == math.MaxInt64 {
		return window.Key[K]{}, fmt.Errorf("serde: cannot decode the input: a windowed key has an invalid window from %d to %d ms; "+
			"check that the keys were written with this serde", first, last)
	}
	return window.Key[K]{Key: key, Span: window.Millis(first, last+1)}, nil
}

func (s *windowed[K]) Describe() string { return "windowed(" + Describe(s.key) + ")" }
func (s *windowed[K]) canonical() bool  { return Canonical(s.key) }
func (s *windowed[K]) checkKey() error  { return CheckKey(s.key) }
