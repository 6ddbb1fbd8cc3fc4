package serde

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"
)

// Time encodes a time.Time as Unix milliseconds in the format of [Int64]. Times are rounded down to the millisecond and
// decode in UTC. Use MsgPack[time.Time] to keep nanoseconds.
var Time timeSerde

type timeSerde struct{}

func (timeSerde) Append(dst []byte, v time.Time) ([]byte, error) {
	// UnixMilli overflows silently some 292 million years away.
	if s := v.Unix(); s >= math.MaxInt64/1000 || s <= math.MinInt64/1000 {
		return dst, fmt.Errorf("serde: cannot encode a time.Time that the job holds: at %d seconds since 1970, it does not fit into "+
			"64 bits of milliseconds; correct the code that computed it, for example a time.Unix call with the wrong unit", s)
	}
	return binary.BigEndian.AppendUint64(dst, uint64(v.UnixMilli())), nil
}

func (timeSerde) Decode(src []byte) (time.Time, error) {
	if len(src) != 8 {
		return time.Time{}, sizeError("time", len(src), 8)
	}
	ms := int64(binary.BigEndian.Uint64(src))
	v := time.UnixMilli(ms).UTC()
	if s := v.Unix(); s >= math.MaxInt64/1000 || s <= math.MinInt64/1000 {
		return time.Time{}, fmt.Errorf("serde: cannot decode the input as a time, because %d ms since 1970 is out of range; "+
			"the producer probably writes the highest or lowest int64 to mean no time, so correct the producer, or read "+
			"the value with serde.Int64", ms)
	}
	return v, nil
}

func (timeSerde) Describe() string { return "time-ms" }
func (timeSerde) canonical() bool  { return true }
