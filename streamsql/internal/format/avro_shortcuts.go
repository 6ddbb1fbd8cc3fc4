package format

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/internal/data/avrohooks"
	"github.com/weirstream/weir/streamsql/internal/value"
)

const (
	idPrefixBytes, guidPrefixBytes = 5, 17

	maxShortcuts = 1000 // as many as the registry's cache holds
)

// avroShortcuts has a direct decoder for the schemas that the registry's serde has loaded.
type avroShortcuts struct {
	mu       sync.Mutex // held to replace byPrefix
	byPrefix atomic.Pointer[map[string]*value.AvroDecoder]
}

// follow adds a decoder for each schema that source loads from now on.
func (s *avroShortcuts) follow(source avrohooks.Source, rows *value.Decoder) {
	source.OnRecord(func(prefix string, fields []avrohooks.Field) {
		s.mu.Lock()
		defer s.mu.Unlock()
		all := map[string]*value.AvroDecoder{}
		if old := s.byPrefix.Load(); old != nil && len(*old) < maxShortcuts {
			all = maps.Clone(*old)
		}
		all[prefix] = rows.ForAvro(fields)
		s.byPrefix.Store(&all)
	})
}

// decode returns nil for a record that must be converted to JSON.
func (s *avroShortcuts) decode(src []byte) value.Row {
	all := s.byPrefix.Load()
	if all == nil {
		return nil
	}
	for _, size := range [...]int{idPrefixBytes, guidPrefixBytes} {
		size = min(size, len(src))
		if d := (*all)[string(src[:size])]; d != nil {
			return d.Decode(src[size:])
		}
	}
	return nil
}
