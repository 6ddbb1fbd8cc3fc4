package state

import (
	"time"

	"github.com/weirstream/weir/internal/store"
)

// An Option configures an operator's state store or a processor's Value, List or Map.
type Option func(*store.Settings)

// TTL sets the time to live of state entries: an entry expires d after its last write. d must be at least a
// millisecond.
//
// The TTL is measured in event time. An entry expires when the watermark reaches d past the timestamp of the latest
// record that updated it. Records processed at or after that watermark do not see the entry, even if it has not been
// physically deleted yet.
//
// Windows and sessions expire on their own and accept no TTL.
func TTL(d time.Duration) Option { return func(s *store.Settings) { s.TTL = d } }
