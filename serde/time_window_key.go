package serde

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/window"
)

// TimeWindowed returns a serde for windowed keys with a fixed window size, compatible with Kafka Streams'
// TimeWindowedSerializer. The encoding is the key followed by the window start in milliseconds, as eight big-endian
// bytes. The end is computed from size and capped at math.MaxInt64, so Append rejects windows of any other size. Use
// [Windowed] for sessions and calendar windows.
//
// size must be a positive whole number of milliseconds; otherwise every call returns an error.
func TimeWindowed[K any](key Serde[K], size time.Duration) Serde[window.Key[K]] {
	s := &timeWindowed[K]{key: key, size: size.Milliseconds()}
	if size <= 0 || size%time.Millisecond != 0 {
		s.invalid = fmt.Errorf("serde: invalid TimeWindowed size %v: must be a positive whole number of milliseconds", size)
	}
	return s
}

type timeWindowed[K any] struct {
	key     Serde[K]
	size    int64 // ms
	invalid error // set if size is invalid
}

// end returns the end of the window that begins at start.
func (s *timeWindowed[K]) end(start int64) int64 {
	if start > math.MaxInt64-s.size {
		return math.MaxInt64
	}
	return start + s.size
}

func (s *timeWindowed[K]) Append(dst []byte, v window.Key[K]) ([]byte, error) {
	if s.invalid != nil {
		return dst, s.invalid
	}
	start := v.Span.StartMs()
	if v.Span.EndMs() != s.end(start) {
		return dst, fmt.Errorf("serde: window %v does not match the TimeWindowed size of %d ms, so its end would be lost; use "+
			"serde.Windowed",
			v.Span, s.size)
	}
	out, err := s.key.Append(dst, v.Key)
	if err != nil {
		return dst, fmt.Errorf("serde: cannot encode the inner key of a time-windowed key: %w", err)
	}
	return binary.BigEndian.AppendUint64(out, uint64(start)), nil
}

func (s *timeWindowed[K]) Decode(src []byte) (window.Key[K], error) {
	if s.invalid != nil {
		return window.Key[K]{}, s.invalid
	}
	n := len(src) - 8
	if n < 0 {
		return window.Key[K]{}, fmt.Errorf("serde: cannot decode the input: a time-windowed key of %d bytes is too short "+
			"for its 8-byte window suffix; check that the keys were written with this serde", len(src))
	}
	key, err := s.key.Decode(src[:n:n])
	if err != nil {
		return window.Key[K]{}, fmt.Errorf("serde: cannot decode the inner key of a time-windowed key (%d of %d bytes): %w", n, len(src), err)
	}
	start := int64(binary.BigEndian.Uint64(src[n:]))
	return window.Key[K]{Key: key, Span: window.Millis(start, s.end(start))}, nil
}

func (s *timeWindowed[K]) Describe() string {
	return fmt.Sprintf("time-windowed(%s,%d)", Describe(s.key), s.size)
}

func (s *timeWindowed[K]) canonical() bool { return Canonical(s.key) }
func (s *timeWindowed[K]) checkKey() error { return CheckKey(s.key) }
