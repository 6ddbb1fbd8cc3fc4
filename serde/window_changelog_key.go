package serde

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/weirstream/weir/window"
)

// StoreWindowed returns a serde for the changelog keys of a Kafka Streams window store with the given window size. The
// encoding is the key, the window start in milliseconds (eight bytes) and a sequence number (four bytes), big-endian.
// Aggregations use sequence number 0. Decode rejects other numbers, which come from stream-stream join stores.
//
// Values in these changelogs use the ordinary value serde, and a row's timestamp is the record timestamp. Session store
// changelogs use [Windowed] keys, and key-value store changelogs use plain keys.
func StoreWindowed[K any](key Serde[K], size time.Duration) Serde[window.Key[K]] {
	return &storeWindowed[K]{TimeWindowed(key, size).(*timeWindowed[K])}
}

type storeWindowed[K any] struct{ *timeWindowed[K] }

func (s *storeWindowed[K]) Append(dst []byte, v window.Key[K]) ([]byte, error) {
	out, err := s.timeWindowed.Append(dst, v)
	if err != nil {
		return dst, err
	}
	return binary.BigEndian.AppendUint32(out, 0), nil
}

func (s *storeWindowed[K]) Decode(src []byte) (window.Key[K], error) {
	n := len(src) - 4
	if n < 8 {
		return window.Key[K]{}, fmt.Errorf("serde: cannot decode the input: a window store key of %d bytes is too short "+
			"for its 12-byte suffix; check that the keys were written with this serde", len(src))
	}
	if number := binary.BigEndian.Uint32(src[n:]); number != 0 {
		return window.Key[K]{}, fmt.Errorf("serde: window store key has sequence number %d, so it belongs to a join store; "+
			"this serde reads only the changelog keys of windowed aggregations", number)
	}
	return s.timeWindowed.Decode(src[:n:n])
}

func (s *storeWindowed[K]) Describe() string { return "store-" + s.timeWindowed.Describe() }
func (s *storeWindowed[K]) windowBytes() int { return 12 }
