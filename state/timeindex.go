package state

import (
	"math"

	"github.com/weirstream/weir/state/internal/keys"
)

// A Clock identifies the kind of a deadline: a TTL expiry, an event-time timer or a wall-clock timer.
//
// Used by the engine; applications do not need it.
type Clock byte

// The time domains. Expiry and EventTime both follow the watermark, but are scheduled separately.
const (
	Expiry    Clock = iota // TTL expiry, driven by the watermark
	EventTime              // event-time timers, driven by the watermark
	WallTime               // wall-clock timers
	numClocks
)

// A Deadline is the time at which a row expires or a timer fires.
//
// Used by the engine; applications do not need it.
type Deadline struct {
	Clock Clock
	At    int64 // Unix milliseconds
}

// indexBatchSize is the number of time index entries loaded at a time.
const indexBatchSize = 1000

// indexKey returns the time index key of a row: clock ‖ time ‖ row key.
func indexKey(d Deadline, rowKey string) string {
	b := make([]byte, 0, 9+len(rowKey))
	return string(append(keys.AppendTime(append(b, byte(d.Clock)), d.At), rowKey...))
}

func indexTime(entry string) int64 { return keys.DecodeTime(entry[1:]) }

// defaultTrimThreshold is the number of index writes between trims. Each trim adds a range tombstone, which slows
// nearby reads.
const defaultTrimThreshold = 500

// saturatingAdd returns ms + d, capped at MaxInt64. d must not be negative.
func saturatingAdd(ms, d int64) int64 {
	if ms > math.MaxInt64-d {
		return math.MaxInt64
	}
	return ms + d
}
